package postgres

import "testing"

func TestURLIsReadAsFrameworksReadIt(t *testing.T) {
	t.Parallel()
	got, err := parseURL("postgres://app@corp:p@s+s@h1,h2:6543/shop?sslmode=disable&application_name=a+b%20c%2Bd", queryVariables)
	if err != nil {
		t.Fatal(err)
	}
	c := got.ConnConfig
	if name := c.RuntimeParams["application_name"]; c.User != "app@corp" || c.Password != "p@s+s" || c.Host != "h1" || c.Port != 6543 || name != "a b c+d" {
		t.Errorf("got user %q, password %q, host %s:%d, application %q", c.User, c.Password, c.Host, c.Port, name)
	}
	if got, err = parseURL("postgres://app@::1/my shop?sslmode=disable", queryVariables); err != nil {
		t.Fatal(err)
	}
	if c = got.ConnConfig; c.Host != "::1" || c.Database != "my shop" {
		t.Errorf("got host %q, database %q", c.Host, c.Database)
	}
}
