//go:build e2e

package e2e

import (
	"os"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
)

// TestGeneratedClient generates types with openapi-typescript, compiles a strict TypeScript
// program against them, and runs it. It is not parallel: beside other tests, the compiler
// can exceed a script's time limit.
func TestGeneratedClient(t *testing.T) {
	const program = "../node/openapi/client.mts"
	source, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	run := newPageRun(t, startStatuswire(t))
	for _, step := range []docstest.Snippet{
		{Directive: "file: client.mts", Text: string(source)},
		{Directive: "file: main.mjs", Text: `import { run, wholeRun } from "./client.mjs";
console.log(await run("http://127.0.0.1:8080", "http://127.0.0.1:8081", process.env.TOKEN));
console.log(await wholeRun("http://127.0.0.1:8080", process.env.SERVICE, process.env.ALICE));`},
		{Directive: "run", Text: `node node_modules/openapi-typescript/bin/cli.js http://127.0.0.1:8081/v1/openapi.json -o api.d.ts`},
		{Directive: "run", Text: `echo '{"compilerOptions":{"strict":true,"skipLibCheck":true,"module":"nodenext","target":"es2022","types":[]},"files":["client.mts"]}' > tsconfig.json
node node_modules/typescript/bin/tsc`},
		{Directive: "run", Text: `TOKEN=$(cat data/keys/operator.token) SERVICE=$(cat data/keys/service.token) ALICE=$(statuswire token --user alice) node main.mjs`,
			Want: []string{"created idp|a/b false true 400 one,two,three 401", `waiting completed ✅ Done yes "count":3`}},
	} {
		if !run.Execute(t, program, step) {
			break
		}
	}
}
