package status

// Errors of the admin API. It also returns ErrBadRequest for an invalid request and
// ErrUnavailable for a temporary failure.
var (
	ErrConversationNotFound = &Error{404, 20103, "conversation not found"}
	ErrConversationExists   = &Error{409, 20104, "conversation already exists"}
	ErrConversationOwner    = &Error{409, 20105, "the owner cannot be removed from the conversation"}
	ErrConversationBroken   = &Error{409, 20106, "the entry of the conversation cannot be read"}
	ErrConversationChanging = &Error{503, 20107, "the conversation is being changed concurrently"}
	ErrNotPurged            = &Error{503, 20109, "the conversation is deleted, but its statuses are not purged yet"}
	ErrInternal             = &Error{500, 20110, "internal error"}
	ErrConversationInvalid  = &Error{400, 20111, "conversation is invalid"}
	ErrKeyNotFound          = &Error{404, 20112, "there is no key of that name"}
	ErrKeyExists            = &Error{409, 20113, "the key already exists"}
	ErrKeyInvalid           = &Error{400, 20114, "key is invalid"}
	ErrKeyBuiltIn           = &Error{409, 20115, "the key is a built-in key from DIR/keys"}
	ErrTooManyKeys          = &Error{409, 20116, "there are too many keys"}
)
