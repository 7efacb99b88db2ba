# Profile-guided optimization. Included by the Makefile.

# Not cmd/statuswire/default.pgo, with which every build would compile all packages again.
PGO_PROFILE := deploy/cpu.pprof
PGO_PLAIN   := $(TOOLS)/plain-statuswire
PGO_BIN     := $(TOOLS)/pgo-statuswire

# A profile has the path of its binary, so a temporary copy is profiled.
.PHONY: pgo
pgo: build ## record deploy/cpu.pprof, and build the server with and without it (about 5 minutes)
	rm -rf bin/profiles
	copy=$$(mktemp -d) && trap 'rm -rf "$$copy"' EXIT && cp $(BIN) "$$copy" && \
		go run ./bench/cmd profile -statuswire "$$copy/statuswire" -dir bin/profiles
	go tool pprof -proto -output $(PGO_PROFILE) bin/profiles/*.pprof
	@$(MAKE) pgo-build

.PHONY: pgo-build
pgo-build:
	$(LESS_GC) go build -o $(PGO_PLAIN) ./cmd/statuswire
	$(LESS_GC) go build -pgo $(PGO_PROFILE) -o $(PGO_BIN) ./cmd/statuswire

.PHONY: bench-pgo
bench-pgo: pgo-build $(TOOLS)/centrifugo ## compare the build with deploy/cpu.pprof against the one without, which is "before" (about 2 minutes)
	go run ./bench/cmd tokens -statuswire $(PGO_BIN) -before $(PGO_PLAIN) -centrifugo "" -rounds 4 -duration 2s
	go run ./bench/cmd publish -statuswire $(PGO_BIN) -before $(PGO_PLAIN) -row single -centrifugo $(TOOLS)/centrifugo -rounds 4 -duration 2s -warm-up 1s
