//go:build unix && !linux

package subprocess

import (
	"os/exec"
	"strconv"
	"strings"
)

func adoptOrphans() bool { return false }

func listProcesses() ([]process, error) {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "state=", "-o", "lstart=", "-o", "ucomm=")
	ps.Env = []string{"LC_ALL=C"} // lstart then has five words
	table, err := ps.Output()
	if err != nil {
		return nil, err
	}
	var all []process
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) < 10 {
			continue
		}
		number := func(i int) int {
			n, _ := strconv.Atoi(fields[i])
			return n
		}
		all = append(all, process{
			identity: identity{number(0), strings.Join(fields[4:9], " ")}, parent: number(1), group: number(2),
			name: strings.Join(fields[9:], " "), zombie: fields[3][0] == 'Z', suspended: fields[3][0] == 'T',
		})
	}
	return all, nil
}

func hasMark(int, string) bool { return false }
