package scaffold

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
)

// PackScript is the file of Libraries that builds PackedClient. Both are relative to the libraries' directory.
const (
	PackScript   = "client/pack.mjs"
	PackedClient = "statuswire-client.tar.gz"
)

//go:embed pack.mjs
var packScript []byte

// object is a JSON object whose values keep their order of keys, which matters in "exports".
type object map[string]json.RawMessage

// standalone changes the client's package.json so that its build needs only TypeScript: checking
// types would need every optional peer dependency. The build is not an install script, because
// npm 11.19 warns about those, and users disable them.
func standalone(packageJSON []byte) ([]byte, error) {
	var manifest, tools object
	if err := json.Unmarshal(packageJSON, &manifest); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(manifest["devDependencies"], &tools); err != nil {
		return nil, err
	}
	delete(manifest, "overrides")
	// This build does not bundle the Markdown parser. The example lists these, so that its lock file has them.
	manifest["devDependencies"] = encode(object{
		"typescript":               tools["typescript"],
		"markdown-it":              tools["markdown-it"],
		"markdown-it-cjk-friendly": tools["markdown-it-cjk-friendly"],
	})
	manifest["scripts"] = encode(map[string]string{"build": "tsc --noCheck -p tsconfig.json && tsc --noCheck -p tsconfig.cjs.json"})
	return encode(manifest), nil
}

// linkClient makes the example build and use its own copy of the client. All other packages keep
// their locked versions.
func linkClient(example Files) error {
	const dir = librariesDir + "/client"
	for _, name := range []string{"package.json", "package-lock.json"} {
		example[name] = bytes.ReplaceAll(example[name], []byte("file:../../client"), []byte("file:"+dir))
	}
	const start = `"start": "`
	example["package.json"] = bytes.Replace(example["package.json"], []byte(start), []byte(start+"npm run build --silent --prefix "+dir+" && "), 1)
	var manifest, lock, packages object
	if err := errors.Join(json.Unmarshal(example[dir+"/package.json"], &manifest), json.Unmarshal(example["package-lock.json"], &lock)); err != nil {
		return err
	}
	if err := json.Unmarshal(lock["packages"], &packages); err != nil {
		return err
	}
	entry := object{}
	for _, key := range []string{"name", "version", "license", "engines", "devDependencies", "peerDependencies", "peerDependenciesMeta"} {
		entry[key] = manifest[key]
	}
	packages[dir] = encode(entry)
	packages["node_modules/@statuswire/client"] = encode(map[string]any{"resolved": dir, "link": true})
	lock["packages"] = encode(packages)
	example["package-lock.json"] = encode(lock)
	return nil
}

// encode formats JSON as npm does.
func encode(value any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(value); err != nil {
		panic(err) // the values are constants or decoded JSON
	}
	return b.Bytes()
}
