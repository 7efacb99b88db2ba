package statuswire

import (
	"embed"
	"io/fs"
)

// The patterns are narrow so that installed packages, build output and local secrets stay out.
//
//go:embed LICENSE
//go:embed client/package.json client/tsconfig.json client/tsconfig.cjs.json client/src
//go:embed python/README.md python/pyproject.toml python/src/statuswire/py.typed
//go:embed python/src/statuswire/*.py python/src/statuswire/_chat/*.py python/src/statuswire/_job/*.py
//go:embed examples/assistant/.gitignore examples/assistant/README.md examples/assistant/statuswire.conf
//go:embed examples/assistant/package.json examples/assistant/package-lock.json examples/assistant/tsconfig.json
//go:embed examples/assistant/index.html examples/assistant/*.js examples/assistant/server examples/assistant/src
//go:embed examples/assistant/python/*.py examples/assistant/python/requirements.txt
var sources embed.FS

// Sources returns the files from which `statuswire init` writes the libraries and the example
// application. Their names and contents may change in any release.
func Sources() fs.FS { return sources }
