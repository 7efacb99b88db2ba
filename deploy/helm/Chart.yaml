apiVersion: v2
name: statuswire
description: Live status updates from backend services to browsers
type: application
# Both versions are copied from internal/platform/buildinfo/VERSION.
version: 0.10.0
appVersion: 0.10.0
home: https://github.com/statuswire/statuswire
