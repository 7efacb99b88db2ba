package importfile

import (
	"encoding/json"
	"fmt"
	"strings"
)

// ID is a conversation or user id in JSON: a string, or an integer, as databases export
// their keys. An integer keeps all its digits, however many.
type ID string

// UnmarshalJSON implements json.Unmarshaler.
func (id *ID) UnmarshalJSON(data []byte) error {
	if strings.Trim(string(data), "-0123456789") == "" {
		*id = ID(data)
		return nil
	}
	if json.Unmarshal(data, (*string)(id)) != nil {
		return fmt.Errorf("%.40q cannot be an id: write a string or an integer", data)
	}
	return nil
}
