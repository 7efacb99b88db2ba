package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/cli/runexec"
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
			s.AddSecretVariable(name, value)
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
func (t shellTarget) secrets(std streams) *redact.Secrets { return forText(t.credentials(), std) }

func (a adminFlags) secrets(std streams) *redact.Secrets {
	return forText(credentials(a.Data, a.TokenFile), std)
}

// hiddenWarner returns a function that warns once of each variable whose secret was hidden. Inside
// exec it leaves that to exec, unless the script keeps this command's warnings in a file.
func (f maskFlags) hiddenWarner(std streams) func(variable string) {
	var named sync.Map
	return func(variable string) {
		if _, isNamed := named.LoadOrStore(variable, nil); isNamed {
			return
		}
		if parent, nested := runexec.FindParent(); nested && !isRegularFile(std.err) && parent.NameHidden(variable) {
			return
		}
		warning := fmt.Sprintf("a value from the variable %s is published as %s", variable, redact.Hidden)
		if !strings.HasPrefix(variable, "STATUSWIRE_") && !matchesAny(f.inherited()["add"], variable) {
			warning += ": if it is no secret, give exec --no-mask-env " + variable
		}
		std.warn(errors.New(warning))
	}
}

func isRegularFile(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}

// forText adds what an enclosing exec hides, and the warnings.
func forText(s *redact.Secrets, std streams) *redact.Secrets {
	s.OnHidden = maskFlags{}.hiddenWarner(std)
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
