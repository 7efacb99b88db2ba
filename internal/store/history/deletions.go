package history

// HeaderDeletionScope on a request to delete one status tells the fan-out which replay caches it
// affects: a subject filter, or DeletionContinues. Without it, all caches are dropped.
const HeaderDeletionScope = "Status-Deletion-Scope"

// DeletionContinues means that a later request will give the filter.
const DeletionContinues = "continues"
