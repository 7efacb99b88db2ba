# Binaries, archives, Linux packages and SBOMs. dist.sh runs this from the repository root.
version: 2
project_name: statuswire
dist: bin/dist/goreleaser
snapshot:
  version_template: "{{ .Env.VERSION }}"
checksum:
  disable: true # dist.sh covers the images and the client as well
changelog:
  disable: true
release:
  disable: true

builds:
  - main: ./cmd/statuswire
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags:
      - -s -w
      - -X github.com/statuswire/statuswire/internal/platform/buildinfo.version={{ .Version }}
      - -X github.com/statuswire/statuswire/internal/platform/buildinfo.commit={{ .Env.COMMIT }}
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, windows_amd64, freebsd_amd64]

archives:
  - name_template: "statuswire_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    formats: [tar.gz]
    format_overrides:
      - { goos: windows, formats: [zip] }
    files:
      - LICENSE
      - README.md
      - CHANGELOG.md
      - { src: bin/dist/statuswire.1.gz, dst: man, strip_parent: true }
      - { src: bin/dist/completions/*, dst: completions, strip_parent: true }

sboms:
  - artifacts: archive
    documents: ["statuswire_{{ .Version }}_sbom_{{ .Os }}_{{ .Arch }}.spdx.json"]

nfpms:
  - file_name_template: "{{ .ConventionalFileName }}"
    formats: [deb, rpm]
    maintainer: The Statuswire authors
    homepage: https://github.com/statuswire/statuswire
    description: Live status updates from backend services to browsers
    license: Apache-2.0
    section: net
    bindir: /usr/bin
    recommends: [ca-certificates]
    deb:
      predepends: [passwd]
    overrides:
      rpm:
        dependencies: [shadow-utils]
    scripts:
      preinstall: deploy/package/preinstall.sh
      postinstall: deploy/package/postinstall.sh
      preremove: deploy/package/preremove.sh
      postremove: deploy/package/postremove.sh
    contents:
      - src: deploy/package/statuswire.conf
        dst: /etc/statuswire/statuswire.conf
        type: config|noreplace
        file_info: &config { mode: 0640, owner: root, group: statuswire }
      - src: deploy/package/nats.conf
        dst: /etc/statuswire/nats.conf
        type: config|noreplace
        file_info: *config
      - { src: deploy/systemd/statuswire.service, dst: /usr/lib/systemd/system/statuswire.service, file_info: &public { mode: 0644 } }
      - { src: config/defaults.conf, dst: /usr/share/statuswire/defaults.conf, file_info: *public }
      - { src: LICENSE, dst: /usr/share/doc/statuswire/copyright, file_info: *public }
      - { src: bin/dist/statuswire.1.gz, dst: /usr/share/man/man1/statuswire.1.gz }
      - { src: bin/dist/completions/statuswire.bash, dst: /usr/share/bash-completion/completions/statuswire }
      - { src: bin/dist/completions/statuswire.fish, dst: /usr/share/fish/vendor_completions.d/statuswire.fish }
      - { src: bin/dist/completions/statuswire.zsh, dst: /usr/share/zsh/vendor-completions/_statuswire, packager: deb }
      - { src: bin/dist/completions/statuswire.zsh, dst: /usr/share/zsh/site-functions/_statuswire, packager: rpm }
