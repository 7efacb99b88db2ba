package kv

import "github.com/statuswire/statuswire/internal/store/kvcache"

// Options are the settings of a Directory. Zero means the default.
type Options = kvcache.Options

// bucketName is the name of the bucket, which must exist.
const bucketName = "directory"
