package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/config"
)

// testBothFiles loads text once as statuswire.conf and once appended to nats.conf, in a
// directory that contains the other files. It passes each error to check.
func testBothFiles(t *testing.T, text string, others map[string]string, check func(t *testing.T, file string, err error)) {
	for _, file := range []string{"statuswire.conf", "nats.conf"} {
		t.Run(file, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for name, text := range others {
				if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
					t.Fatal(err)
				}
				write(t, name, text)
			}
			files := config.Files{Statuswire: file}
			if file == "nats.conf" {
				files = config.Files{NATS: file}
				text = string(statuswire.DefaultNATSConfig()) + "\n" + text
			}
			write(t, file, text)
			_, err := config.Load(files, nil)
			check(t, file, err)
		})
	}
}

// wantErrorContaining returns a check that the error is a single line containing all the words.
func wantErrorContaining(words ...string) func(*testing.T, string, error) {
	return func(t *testing.T, file string, err error) {
		t.Helper()
		if err == nil {
			t.Fatal("no error")
		}
		if strings.Contains(err.Error(), "\n") {
			t.Errorf("more than one line: %v", err)
		}
		for _, word := range words {
			if word = strings.ReplaceAll(word, "FILE", file); !strings.Contains(err.Error(), word) {
				t.Errorf("error does not contain %q: %v", word, err)
			}
		}
	}
}

// An undetected include cycle would overflow the stack.
func TestIncludeCycleIsRejected(t *testing.T) {
	t.Run("directly", func(t *testing.T) {
		for _, file := range []string{"statuswire.conf", "nats.conf"} {
			t.Chdir(t.TempDir())
			write(t, file, "# round and round\ninclude ./"+file+"\n")
			files := config.Files{Statuswire: file}
			if file == "nats.conf" {
				files = config.Files{NATS: file}
			}
			_, err := config.Load(files, nil)
			wantErrorContaining(`FILE:2: included file "./FILE" includes itself: FILE:2`)(t, file, err)
		}
	})
	t.Run("through others", func(t *testing.T) {
		testBothFiles(t, "include a.conf", map[string]string{"a.conf": "x {\n include 'sub/b.conf'\n}\n", "sub/b.conf": "\n\nInclude \"../sub/c.conf\"", "sub/c.conf": "{ include ../a.conf }"},
			wantErrorContaining(`sub/c.conf:1: included file "../a.conf" includes itself: FILE:`, ` → a.conf:2 → sub/b.conf:3 → sub/c.conf:1`))
	})
	t.Run("through another path", func(t *testing.T) {
		testBothFiles(t, "include a.conf", map[string]string{"a.conf": "include sub/../a.conf", "sub/b.conf": ""}, wantErrorContaining("a.conf:1: ", "includes itself"))
	})
}

func TestIncludeDepthLimit(t *testing.T) {
	others := map[string]string{}
	for i := range 17 {
		others[fmt.Sprintf("f%d.conf", i)] = fmt.Sprintf("include f%d.conf", i+1)
	}
	others["f17.conf"] = ""
	testBothFiles(t, "include f0.conf", others, wantErrorContaining(`f15.conf:1: included file "f16.conf" is nested too deeply: the limit is 16 levels`))
}

// Each file includes the next one ten times, so the total grows exponentially.
func TestIncludeCountLimit(t *testing.T) {
	others := map[string]string{"f9.conf": ""}
	for i := range 9 {
		others[fmt.Sprintf("f%d.conf", i)] = strings.Repeat(fmt.Sprintf("include f%d.conf\n", i+1), 10)
	}
	testBothFiles(t, "include f0.conf", others, wantErrorContaining("exceeds the limit of 500 included files"))
}

func TestIncludeRejectsInvalidEncoding(t *testing.T) {
	testBothFiles(t, "include a.conf", map[string]string{"a.conf": "# fine\n# caf\xe9\n"}, wantErrorContaining("a.conf:2: column 6: byte 0xe9 is not UTF-8"))
	testBothFiles(t, "include a.conf", map[string]string{"a.conf": "\xff\xfe#"}, wantErrorContaining("a.conf: ", "not valid UTF-16"))
	testBothFiles(t, "include a.conf", map[string]string{"a.conf": "# fine\n#\x00 \x00U\x00T\x00F\x00"}, wantErrorContaining("a.conf:2: NUL byte: save the file as UTF-8"))
}

func TestValidIncludes(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "limits.conf", "include more.conf\nqueue: 2MB")
	write(t, "more.conf", "categories: 7")
	write(t, "statuswire.conf", "limits { include limits.conf }\nretention {\n  include empty.conf\n}\ntoken { include 'empty.conf' }\n")
	write(t, "empty.conf", "# the same file twice\n")
	o, err := config.Load(config.Files{}, nil)
	if err != nil || o.Gateway.Limits.Categories.Value != 7 || o.Gateway.MaxQueueBytes != 2<<20 {
		t.Errorf("%v, %+v", err, o.Gateway)
	}
	write(t, "nats.conf", "\ufeff"+string(statuswire.DefaultNATSConfig())+"\ninclude empty.conf\ninclude limit.conf\n")
	write(t, "limit.conf", "lame_duck_duration: \"2m\"\n")
	if _, err := config.Load(config.Files{}, nil); err != nil {
		t.Error(err)
	}
}
