package engine

// SyncsBeforeReply implements durable.Node.
func (e *Engine) SyncsBeforeReply() bool { return !e.opts.RepliesBeforeSync }
