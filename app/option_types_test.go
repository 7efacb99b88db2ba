package app_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
)

// aliases are the internal types that have a public name.
var aliases = []reflect.Type{
	reflect.TypeFor[app.TokenOptions](), reflect.TypeFor[app.Issuer](), reflect.TypeFor[app.Algorithm](), reflect.TypeFor[app.JWKS](),
	reflect.TypeFor[app.Webhook](), reflect.TypeFor[app.WebhookSecrets](), reflect.TypeFor[app.CertificateFiles](), reflect.TypeFor[app.DirectoryKind](),
}

// wiring lists the options with which App connects its components.
var wiring = []string{
	"app.Options.Broadcaster.Entrance", "app.Options.Broadcaster.OnRejected", "app.Options.Broadcaster.Tracer", "app.Options.Engine.Keys",
	"app.Options.Fanout.Interest", "app.Options.Fanout.OnDelivered", "app.Options.Storage.OnChange",
}

// Another module can assign to the fields of a nested struct without naming its type. It has to name
// every other type, for a literal, a function or a conversion.
func TestEveryOptionCanBeWrittenFromAnotherModule(t *testing.T) {
	t.Parallel()
	var unwritable []string
	var walk func(path string, typ reflect.Type, needsName bool)
	walk = func(path string, typ reflect.Type, needsName bool) {
		internal := strings.Contains(typ.PkgPath(), "/statuswire/internal/")
		if internal && (needsName || typ.Kind() != reflect.Struct) && !slices.Contains(aliases, typ) {
			unwritable = append(unwritable, path)
			return
		}
		if typ.PkgPath() != "" && !strings.Contains(typ.PkgPath(), "/statuswire/") {
			return
		}
		switch typ.Kind() {
		case reflect.Struct:
			for field := range typ.Fields() {
				if field.IsExported() {
					walk(path+"."+field.Name, field.Type, false)
				}
			}
		case reflect.Map:
			walk(path, typ.Key(), true)
			walk(path, typ.Elem(), true)
		case reflect.Slice, reflect.Array, reflect.Pointer, reflect.Chan:
			walk(path, typ.Elem(), true)
		case reflect.Interface:
			for method := range typ.Methods() {
				walk(path, method.Type, true)
			}
		case reflect.Func:
			for _, parameter := range slices.AppendSeq(slices.Collect(typ.Ins()), typ.Outs()) {
				if parameter.Kind() != reflect.Struct || parameter.PkgPath() == "" || strings.Contains(parameter.PkgPath(), "/internal/") {
					walk(path, parameter, true) // a program only reads the fields of a public struct here
				}
			}
		}
	}
	for _, options := range []any{app.Options{}, broadcaster.PublisherOptions{}, broadcaster.RunOptions{}, broadcaster.TokenOptions{}} {
		walk(reflect.TypeOf(options).String(), reflect.TypeOf(options), true)
	}
	slices.Sort(unwritable)
	unwritable = slices.Compact(unwritable)
	if !slices.Equal(unwritable, wiring) {
		t.Errorf("these options need an internal type:\n%q\nwant only\n%q\nadd an alias to option_types.go", unwritable, wiring)
	}
}

func TestWebhookSecretsAreDecoded(t *testing.T) {
	t.Parallel()
	secrets, err := app.ParseWebhookSecrets("whsec_" + strings.Repeat("YWFh", 8))
	if err != nil || len(secrets) != 1 || string(secrets[0]) != strings.Repeat("a", 24) {
		t.Errorf("got %q, %v", secrets, err)
	}
}
