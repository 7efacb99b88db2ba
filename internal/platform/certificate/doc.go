// Package certificate holds the server's certificate with its key, and follows the
// files that they are in: who renews them writes the new pair, and nothing restarts.
//
// The files are read, not watched: a folder that Kubernetes mounts changes by a symlink
// above it, and a pair is two files that are written one after the other. What does not
// fit together, or cannot be read, leaves the pair in force that was.
package certificate
