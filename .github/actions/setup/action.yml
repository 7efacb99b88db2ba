name: Set up
description: Installs Go, Node.js and micromamba in a Debian container. make installs the rest.
runs:
  using: composite
  steps:
    # The workspace belongs to the runner's user, and the container runs as root.
    - run: git config --system --add safe.directory '*'
      shell: bash
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        check-latest: true
        cache: false
    - uses: actions/setup-node@v7
      with:
        node-version: "26"
        package-manager-cache: false
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
