package consumers

import "encoding/json"

// Parse returns the body that JetStream gets for a request.
func Parse(stream string, data []byte) ([]byte, error) {
	r, err := parse(stream, data)
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}
