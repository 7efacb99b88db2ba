# The deliberate breaks since the latest release. A break that is not listed fails make test-compat, and
# so does a listed name that still works. The failure gives the name and its kind.
#
#   step        what users must do; the changelog says it too
#   go          packages and their exports, as apidiff finds them
#   npm         the client's exports
#   javascript  examples and code blocks of the manual that no longer compile
#   settings    files and code blocks that statuswire check refuses
#   commands    commands and their flags
#   metrics     metrics and their labels
