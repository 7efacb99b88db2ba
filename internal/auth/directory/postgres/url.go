package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// target is a parsed connection string.
type target struct {
	*pgxpool.Config
	searchPath string // set in each transaction, because poolers reject it at connect
	tlsMode    string // the sslmode and its source, for errors
}

// CheckURL validates a value for Options.URL. The error never quotes the URL.
func CheckURL(text string) error {
	_, err := parseURL(text, queryVariables)
	return err
}

// CheckURLFile is CheckURL for Options.URLFile.
func CheckURLFile(path string) error {
	_, err := readURL(path, queryVariables)
	return err
}

// CheckListenURLFile is CheckURL for Options.ListenURLFile.
func CheckListenURLFile(path string) error {
	_, err := readURL(path, listenVariables)
	return err
}

func readURL(path string, variables []string) (target, error) {
	content, err := safefile.ReadSecretFile(path)
	if err != nil {
		return target{}, fmt.Errorf(`it cannot be read (%w): write the URL there, like "postgres://user:password@host:5432/name"`, safefile.PathCause(err))
	}
	return parseURL(string(content), variables)
}

func parseURL(text string, variables []string) (target, error) {
	s, err := findURL(text, variables)
	if err != nil {
		return target{}, err
	}
	s, parameters, err := libpqURL(postgresScheme.ReplaceAllString(s, ""))
	if err != nil {
		return target{}, err
	}
	config, err := pgxpool.ParseConfig(s)
	if err != nil {
		return target{}, fmt.Errorf("the URL cannot be read: %s", parseCause(err))
	}
	params := config.ConnConfig.RuntimeParams
	t := target{Config: config, searchPath: params["search_path"]}
	delete(params, "search_path")
	params["application_name"] = cmp.Or(params["application_name"], "statuswire")
	t.chooseTLS(parameters)
	return t, nil
}

const encodePasswordHint = "percent-encode special characters in the password, such as # (%23), / (%2F), ? (%3F) and % (%25)"

// parseCause describes a parse error without using pgx's message, which may contain the
// password.
func parseCause(err error) string {
	if parse, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		parse.ConnString = ""
	}
	for _, c := range [][2]string{
		{"sslmode is invalid", "sslmode must be disable, allow, prefer, require, verify-ca or verify-full"},
		{"failed to configure TLS", "the files that sslrootcert, sslcert and sslkey name must exist and hold PEM"},
		{"invalid port", "the port is not a number from 1 to 65535; if it looks right, " + encodePasswordHint},
		{"failed to parse as URL", encodePasswordHint},
		{"connect_timeout", "connect_timeout must be a number of seconds"},
		{"failed to read service", "the service that it names is not in the service file"},
	} {
		if strings.Contains(err.Error(), c[0]) {
			return c[1]
		}
	}
	return urlFormatHint
}

// driverParameters configure other drivers and their pools. PostgreSQL would reject them.
var driverParameters = strings.Fields(`
	pgbouncer connection_limit pool_timeout socket_timeout statement_cache_size max_connection_lifetime max_idle_connection_lifetime
	pool pool_size timeout idle_interval queue_target queue_interval prepare pool_mode supa uselibpqcompat
	encoding reaping_frequency checkout_timeout idle_timeout prepared_statements advisory_locks statement_limit
	charset serverversion conn_max_age conn_health_checks prepared_statement_cache_size async_fallback
	preparethreshold rewritebatchedinserts stringtype connecttimeout sockettimeout logintimeout tcpkeepalive
	applicationname defaultrowfetchsize autosave preferquerymode
	keepalives keepalives_idle keepalives_interval keepalives_count fallback_application_name sslcompression`)

// libpqURL converts a framework-specific URL, given without its scheme, to one that pgx
// accepts. It also returns the parameters of that URL.
func libpqURL(rest string) (string, url.Values, error) {
	address, query, _ := strings.Cut(rest, "?")
	host, path, _ := strings.Cut(address, "/")
	given, err := url.ParseQuery(query)
	// An unescaped / ? or # ends the password early. The rest of it would be parsed as a
	// database or parameter name and could then appear in errors.
	truncated := !strings.Contains(host, "@") && strings.Contains(host, ":") && strings.Contains(query, "@") && path == ""
	for name := range given {
		truncated = truncated || strings.Contains(name, "@")
	}
	switch {
	case truncated || strings.Contains(path, "@") || strings.Contains(rest, "#"):
		return "", nil, errors.New("the URL cannot be read: " + encodePasswordHint)
	case err != nil:
		return "", nil, errors.New("the URL cannot be read: separate its parameters with &, and " + encodePasswordHint)
	}
	kept := url.Values{}
	implied := url.Values{}
	for name, values := range given {
		lower := strings.ToLower(name)
		value := values[0]
		switch {
		case lower == "schema":
			implied.Set("search_path", pgx.Identifier{value}.Sanitize()+", public")
		case lower == "currentschema", lower == "schema_search_path":
			implied.Set("search_path", value)
		case lower == "ssl":
			implied.Set("sslmode", sslMode(value))
		case lower == "sslmode":
			kept.Set(lower, sslMode(value))
		case lower == "sslcert" && !given.Has("sslkey") && !given.Has("sslrootcert") && given.Has("sslaccept"):
			kept.Set("sslrootcert", value) // Prisma's name for it
		case lower == "sslaccept", lower == "gssencmode" && value != "require", slices.Contains(driverParameters, lower):
		default:
			kept.Set(name, value)
		}
	}
	for name, values := range implied {
		if !kept.Has(name) {
			kept[name] = values
		}
	}
	if given.Get("sslaccept") == "strict" && kept.Get("sslmode") != "disable" {
		kept.Set("sslmode", "verify-full")
	}
	if given.Get("sslaccept") == "accept_invalid_certs" && !kept.Has("sslmode") {
		kept.Set("sslmode", "require")
	}
	// Like libpq, pgx does not read + as a space.
	return "postgres://" + libpqAuthority(host) + strings.ReplaceAll(address[len(host):], " ", "%20") + "?" + strings.ReplaceAll(kept.Encode(), "+", "%20"), kept, nil
}

// libpqAuthority rewrites user:password@hosts so that pgx reads it as the frameworks do, where
// libpq differs: the password ends at the last @, a single port applies to every host, and an
// IPv6 address without a port needs no brackets.
func libpqAuthority(authority string) string {
	user := ""
	if ep := strings.LastIndex(authority, "@"); ep >= 0 {
		user = strings.ReplaceAll(authority[:ep], "@", "%40") + "@"
		authority = authority[ep+1:]
	}
	hosts := strings.Split(authority, ",")
	var ports []string
	var portless []int
	for i, host := range hosts {
		if strings.Contains(host, ":") && net.ParseIP(host) != nil {
			hosts[i] = "[" + host + "]"
		}
		if _, port, err := net.SplitHostPort(host); err == nil {
			ports = append(ports, port)
		} else {
			portless = append(portless, i)
		}
	}
	if len(ports) == 1 {
		for _, i := range portless {
			hosts[i] += ":" + ports[0]
		}
	}
	return user + strings.Join(hosts, ",")
}

// sslMode translates the TLS modes of other drivers.
func sslMode(value string) string {
	switch value = strings.ToLower(value); value {
	case "true", "1", "":
		return "verify-full"
	case "false", "0":
		return "disable"
	case "no-verify":
		return "require"
	}
	return value
}
