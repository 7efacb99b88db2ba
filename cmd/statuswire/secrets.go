package main

import (
	"cmp"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/ops/runexec"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/redact"
)

// envExecMask passes the maskFlags of exec to nested commands. It holds names, never values.
const envExecMask = "STATUSWIRE_EXEC_MASK"

// maskFlags choose the variables whose values exec hides.
type maskFlags struct {
	MaskEnv   []string `placeholder:"NAME" help:"Also hide this variable's value in what is published. May be repeated, and may contain *."`
	NoMaskEnv []string `placeholder:"NAME" help:"Publish this variable's value although it looks secret. May be repeated, and may contain *. Statuswire's credentials stay hidden."`
}

// inherited returns the flags together with those of an enclosing exec.
func (f maskFlags) inherited() url.Values {
	outer, _ := url.ParseQuery(getenv(envExecMask)) // an invalid value adds nothing
	return url.Values{"add": append(outer["add"], f.MaskEnv...), "exempt": append(outer["exempt"], f.NoMaskEnv...)}
}

func (f maskFlags) environment() string { return envExecMask + "=" + f.inherited().Encode() }

// addVariables adds the values of secret-looking variables. Adding a name outranks exempting it.
func (f maskFlags) addVariables(s *redact.Secrets) *redact.Secrets {
	names := f.inherited()
	for name, value := range variables {
		if matchesAny(names["add"], name) {
			s.Add(value)
			s.AddEmbedded(value)
		} else if !matchesAny(names["exempt"], name) {
			s.AddVariable(name, value)
		}
	}
	return s
}

// hasUnknownName reports whether a --mask-env matches no variable, as when it was given a value.
func (f maskFlags) hasUnknownName() bool {
	return slices.ContainsFunc(f.MaskEnv, func(pattern string) bool {
		for name := range variables {
			if matchesAny([]string{pattern}, name) {
				return false
			}
		}
		return true
	})
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(strings.ToUpper(pattern), strings.ToUpper(name)) // an invalid pattern matches nothing
		return matches
	})
}

func variables(yield func(name, value string) bool) {
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); !yield(name, value) {
			return
		}
	}
}

// secrets returns what to hide in text that users will see.
func (t shellTarget) secrets() *redact.Secrets { return withExecSecrets(t.credentials()) }

func (a adminFlags) secrets() *redact.Secrets {
	return withExecSecrets(credentials(a.Data, a.TokenFile))
}

// withExecSecrets adds what an enclosing exec hides.
func withExecSecrets(s *redact.Secrets) *redact.Secrets {
	if _, nested := runexec.FindParent(); nested {
		return maskFlags{}.addVariables(s)
	}
	return s
}

func (t shellTarget) credentials() *redact.Secrets { return credentials(t.dataDir, "") }

// credentials returns the Statuswire credentials that this process was given, used or not.
func credentials(dataDir, tokenFile string) *redact.Secrets {
	s := redact.NewSecrets()
	for name, value := range variables {
		if strings.HasPrefix(name, "STATUSWIRE_") {
			s.AddVariable(name, value)
		}
	}
	if parent, nested := runexec.FindParent(); nested {
		parent.AddSecretTo(s)
	}
	addCredential(s, getenv("STATUSWIRE_TOKEN"))
	for _, file := range append(keyFiles(dataDir), tokenFile, getenv("STATUSWIRE_TOKEN_FILE")) {
		// Reading a pipe would take its content from whoever needs it.
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && info.Size() <= maxCredentialBytes {
			content, _ := os.ReadFile(file) // then the command cannot read it either
			addCredential(s, string(content))
		}
	}
	return s
}

const maxCredentialBytes = 64 << 10

func addCredential(s *redact.Secrets, pasted string) {
	token, _ := readPastedToken(strings.NewReader(pasted)) // empty if it is none
	s.AddUnlessTrivial(token)
	if name, ok := keys.TokenName(token); ok {
		s.Add(strings.TrimPrefix(token, keys.TokenPrefix+name+"_"))
	}
}

func keyFiles(dataDir string) (files []string) {
	dirs := []string{getenv("STATUSWIRE_KEYS")}
	usual := cmp.Or(getenv("STATUSWIRE_DATA"), app.DefaultDataDir)
	for _, data := range []string{cmp.Or(dataDir, usual), usual} {
		dirs = append(dirs, keys.Dir(data), keys.Location(data))
	}
	for _, dir := range slices.Compact(dirs) {
		entries, _ := os.ReadDir(dir) // a remote server has none here
		for _, entry := range entries {
			if slices.Contains([]string{".nk", ".token", ".secret"}, filepath.Ext(entry.Name())) {
				files = append(files, filepath.Join(dir, entry.Name()))
			}
		}
	}
	return files
}
