// Package storagetest simulates a full disk for storage tests. Unix only.
package storagetest
