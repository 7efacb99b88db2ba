apiVersion: v2
name: statuswire
description: Live status updates from backend services to browsers
type: application
# `make dist` sets both versions.
version: 0.0.0
appVersion: dev
home: https://github.com/statuswire/statuswire
