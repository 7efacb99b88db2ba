package tiers_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/testutil/tiers"
)

func load(t *testing.T, files map[string]string) ([]tiers.Func, error) {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		name = filepath.Join(root, name)
		testkit.Must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		testkit.Must(t, os.WriteFile(name, []byte(text), 0o644))
	}
	return tiers.Load(root)
}

func TestDirectivesApplyToFunctionFileAndPackage(t *testing.T) {
	t.Parallel()
	got, err := load(t, map[string]string{
		"a/a_test.go": "//go:build e2e\n\n//test:tier check\n\npackage a\nfunc TestFile() {}\n" +
			"// Prose.\n//\n//test:tier test\n//test:norace\nfunc FuzzOwn() {}\n" +
			"//test:group stress\n//test:browser\nfunc Example() {}",
		"a/main_test.go":         "//test:race\npackage a_test\nfunc TestMain() {}\nfunc Testify() {}\nfunc (x) TestMethod() {}",
		"a/sub/b_test.go":        "package b\n// test: this is prose\nfunc TestDefault() { _ = `\n//test:nonsense\n` }",
		"a/testdata/c_test.go":   "not Go",
		"node_modules/d_test.go": "not Go",
	})
	testkit.Must(t, err)
	want := []tiers.Func{
		{Package: "a", File: "a/a_test.go", Name: "TestFile", Tier: tiers.Check, Race: true},
		{Package: "a", File: "a/a_test.go", Name: "FuzzOwn", Tier: tiers.Test, Race: true, NoRace: true},
		{Package: "a", File: "a/a_test.go", Name: "Example", Tier: tiers.Check, Race: true, Group: "stress", Browser: true},
		{Package: "a/sub", File: "a/sub/b_test.go", Name: "TestDefault", Tier: tiers.Test},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%+v\nwant\n%+v", got, want)
	}
}

func TestFaultyDirectivesAreErrors(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{
		"//test:teir check\nfunc TestA() {}":                   "a_test.go:2:1: //test:teir check: unknown",
		"//test:tier nightly\nfunc TestA() {}":                 "unknown",
		"//test:group\nfunc TestA() {}":                        "unknown",
		"//test:norace please\nfunc TestA() {}":                "unknown",
		"// test:tier check\nfunc TestA() {}":                  "unknown",
		"// test: tier check\nfunc TestA() {}":                 "unknown",
		"//test:tier check\n//test:tier test\nfunc TestA() {}": "repeated",
		"//test:tier check\n\nfunc TestA() {}":                 "misplaced",
		"//test:tier check\nfunc helper() {}":                  "misplaced",
		"//test:tier check\nfunc TestMain() {}":                "misplaced",
		"func TestA() {\n//test:tier check\n}":                 "misplaced",
		"//test:race\nfunc TestA() {}":                         "misplaced",
	} {
		if _, err := load(t, map[string]string{"a_test.go": "package a\n" + source}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", source, err, want)
		}
	}
	if _, err := load(t, map[string]string{"a.go": "//test:race\npackage a"}); err == nil {
		t.Error("a directive outside a test file was accepted")
	}
}
