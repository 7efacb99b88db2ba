package kv

import "github.com/statuswire/statuswire/internal/store/kvcache"

// Options configures a Directory. A zero field selects its default.
type Options = kvcache.Options

// bucketName is the name of the bucket, which must exist.
const bucketName = "directory"
