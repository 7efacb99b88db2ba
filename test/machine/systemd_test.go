//go:build machine && linux

package machine

import (
	"strings"
	"testing"
)

const (
	debFile   = "statuswire_*_amd64.deb"
	mainPID   = "systemctl show --value --property MainPID statuswire"
	isServing = "systemctl is-active --quiet statuswire"
)

// installDeb follows the guide until the conversation demo and both tokens exist.
func installDeb(t *testing.T, page *guide) *guest {
	g := newGuest(t, releaseFiles(t, debFile))
	page.follow(g, "Run with systemd")
	page.follow(g, "Run commands")
	g.run("sw token --user alice --ttl 24h >alice.token; sudo cat /var/lib/statuswire/keys/service.token >service.token")
	return g
}

func TestSystemd(t *testing.T) {
	t.Parallel()
	page := readGuide(t, "systemd.md")
	g := installDeb(t, page)
	writeData(g)
	checkArgumentsStayText(g)
	checkRootLeavesNoFiles(g)
	wantRestart(g, "sudo systemctl kill --signal HUP statuswire")
	wantRestart(g, "sudo systemctl kill --signal KILL statuswire")
	wantRestart(g, "sudo apt-get install --quiet --yes --reinstall ./"+debFile)
	wantData(g)

	g.run(`echo 'allowed_origins: ["https://saved.example.com"]' | sudo tee --append /etc/statuswire/statuswire.conf`)
	page.follow(g, "Back up")
	g.wantExactly("stat --format %a statuswire.backup statuswire-files.tar", "600\n600")
	saved := g.fetch("statuswire.backup", "statuswire-files.tar", "alice.token", "service.token")
	checkPowerCuts(g)
	g.want("sudo apt-get purge --quiet --yes statuswire; systemctl is-active statuswire || sudo ls /var/lib/statuswire/keys", "inactive", "issuer.nk")
	g.cutPower()

	empty := newGuest(t, releaseFiles(t, debFile), saved)
	empty.functions = g.functions
	page.follow(empty, "Run with systemd")
	page.follow(empty, "Restore onto a new machine")
	wantData(empty)
	empty.want("sw key list; sudo cat /etc/statuswire/statuswire.conf", "made-by-root", "saved.example.com")
}

// systemd expands variables in a command's arguments, also those of the environment file.
func checkArgumentsStayText(g *guest) {
	const arguments = `'$SECRET' '${SECRET} in ${HOME}, $$ $ %h %% ;'`
	g.run("echo SECRET=hunter2 | sudo tee /etc/statuswire/environment")
	publish := "for text in " + arguments + `; do sw publish demo info "$text"; done`
	g.run(publish)
	g.run("zsh -e <<'END'\n" + g.functions + strings.ReplaceAll(publish, "info", "tool") + "\nEND")
	for _, category := range []string{"info", "tool"} {
		g.want(asAlice+demo+"/history?categories="+category, `"text":"$SECRET"`, `"text":"${SECRET} in ${HOME}, $$ $ %h %% ;"`)
	}
}

func checkRootLeavesNoFiles(g *guest) {
	g.run("sudo statuswire key create made-by-root --role service --data /var/lib/statuswire")
	g.wantExactly("sudo find /var/lib/statuswire ! -user statuswire -o ! -group statuswire", "")
	g.wantExactly(`# init in a directory of another user
mkdir data
sudo statuswire init --data data &>/dev/null
test -e data/keys/issuer.nk
find data ! -user admin`, "")
}

// wantRestart waits until another process serves after the command.
func wantRestart(g *guest, command string) {
	g.t.Helper()
	before := g.run(mainPID)
	g.run(command)
	g.waitUntil(`[[ $(` + mainPID + `) != ` + before + ` ]] && ` + isServing)
}
