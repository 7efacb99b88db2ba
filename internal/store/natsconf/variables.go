package natsconf

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

// Variables are what nats.conf names and does not say: keys, and what there is of the
// node's name in it. Those of our own parts, and those that
// are patterns alone, are made by MakeVariables and never leave the memory, so no
// client over TCP can be one of them.
type Variables struct {
	pairs  map[string]nkeys.KeyPair
	public map[string]string
}

// hostVariable is what server_name takes in a cluster whose servers share one file.
const hostVariable = "HOSTNAME"

// MakeVariables makes those that the installation's set does not have.
func MakeVariables(set *keys.Set) (*Variables, error) {
	v := &Variables{pairs: map[string]nkeys.KeyPair{
		"SERVICE_KEY":  set.Service,
		"OPERATOR_KEY": set.Operator,
		"SYSTEM_KEY":   set.System,
		"ISSUER_KEY":   set.Issuer,
		"SEAL_KEY":     set.XKey,
	}, public: map[string]string{}}
	for _, name := range temporaryKeys() {
		kp, err := nkeys.CreateUser()
		if err != nil {
			return nil, fmt.Errorf("cannot generate the key %s: %w", name, err)
		}
		v.pairs[name] = kp
	}
	for name, kp := range v.pairs {
		public, err := kp.PublicKey()
		if err != nil {
			return nil, fmt.Errorf("cannot use the key %s: %w", name, err)
		}
		v.public[name] = public
	}
	var err error
	v.public[hostVariable], err = hostName()
	return v, err
}

// temporaryKeys names the keys that are new at each start.
func temporaryKeys() []string {
	names := []string{viewerVariable, managerVariable, limitedVariable, responderVariable}
	for _, p := range Components() {
		names = append(names, p.Variable())
	}
	return names
}

// variableNames lists every variable that the program defines.
func variableNames() []string {
	return slices.Concat(temporaryKeys(),
		[]string{"SERVICE_KEY", "OPERATOR_KEY", "SYSTEM_KEY", "ISSUER_KEY", "SEAL_KEY", hostVariable, submitVariable, submitLettersVariable})
}

// hostName is the value of $HOSTNAME, which shells set but do not export.
func hostName() (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("cannot determine the host name: %w", err)
	}
	return cmp.Or(os.Getenv(hostVariable), host), nil
}

// Key is the key pair of a variable, such as SERVICE_KEY; nil when there is none.
func (v *Variables) Key(name string) nkeys.KeyPair { return v.pairs[name] }

// resolve returns the configuration with the program's variables filled in, and their values.
func (v *Variables) resolve(root *conffile.Node) (*conffile.Node, map[string]string, error) {
	name, err := serverName(root)
	if err != nil {
		return nil, nil, err
	}
	all := maps.Clone(v.public)
	maps.Copy(all, submitMappings(nodeToken(name)))
	return root.Map(func(n *conffile.Node) {
		if variable, ok := n.Data.(conffile.Variable); ok {
			n.Data = all[string(variable)]
		}
	}), all, nil
}
