version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    groups:
      # Separate, because it needs the review in docs/contributing/upgrade-nats.md.
      nats:
        patterns: ["github.com/nats-io/*"]
      go:
        patterns: ["*"]
        exclude-patterns: ["github.com/nats-io/*"]

  # test/peers, test/node, test/page and test/readme are left out: they pin old clients on purpose.
  # docs/contributing/extend.md lists the packages that stay behind.
  # An update of web or console also needs `make page`.
  - package-ecosystem: npm
    directories: [/client, /console, /web, /examples/*, /test/assistant-ui, /test/copilotkit, /test/lint, /test/queue]
    schedule:
      interval: monthly
    groups:
      npm:
        patterns: ["*"]
    ignore:
      # The major versions decide which peers and which Node.js the tests cover.
      - dependency-name: "*"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: pip
    directories: [/python, /examples/assistant/python]
    schedule:
      interval: monthly
    versioning-strategy: increase-if-necessary # the lower bounds are the oldest supported versions

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
