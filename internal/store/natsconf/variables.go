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

// Variables holds the values of the variables in nats.conf: keys, and values derived from the
// node's name. MakeVariables generates the keys of internal components and role templates.
// Those never leave memory, so no TCP client can use them.
type Variables struct {
	pairs  map[string]nkeys.KeyPair
	public map[string]string
}

// hostVariable is the variable to use as server_name when all nodes share one file.
const hostVariable = "HOSTNAME"

// MakeVariables returns the installation's keys together with newly generated internal ones.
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
	names := []string{viewerVariable, managerVariable, limitedVariable, responderVariable, primerVariable}
	for _, p := range Components() {
		names = append(names, p.Variable())
	}
	return names
}

// variableNames lists every variable that the program defines.
func variableNames() []string {
	return slices.Concat(temporaryKeys(),
		[]string{"SERVICE_KEY", "OPERATOR_KEY", "SYSTEM_KEY", "ISSUER_KEY", "SEAL_KEY", hostVariable, submitVariable, submitLettersVariable, actVariable})
}

// hostName is the value of $HOSTNAME, which shells set but do not export.
func hostName() (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("cannot determine the host name: %w", err)
	}
	return cmp.Or(os.Getenv(hostVariable), host), nil
}

// Key returns the key pair of a variable, such as SERVICE_KEY, or nil.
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
