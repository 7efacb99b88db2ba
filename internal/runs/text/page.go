package text

// Page collects the current text of consecutive chunks.
type Page struct {
	// Starts is that of the text's last chunk. Set it first, if parts may have been replaced.
	Starts map[string]int
	// Bytes estimates the encoded size of the text so far.
	Bytes int

	texts map[string][]byte
}

// Add adds a chunk of the given encoded size.
func (p *Page) Add(c Chunk, size int) {
	if p.texts == nil {
		p.texts = map[string][]byte{}
	}
	for part, text := range c.Parts {
		if c.Length >= p.Starts[part] {
			p.texts[part] = append(p.texts[part], text...)
		} else {
			size -= len(text)
		}
	}
	p.Bytes += size - len(c.IDs) - len(c.Sums) - len(c.Progress)
}

// Parts returns the text of each part.
func (p *Page) Parts() map[string]string {
	parts := make(map[string]string, len(p.texts))
	for part, text := range p.texts {
		parts[part] = string(text)
	}
	return parts
}
