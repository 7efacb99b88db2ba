package subprocess

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process the parent of descendants that lose theirs, so that none can
// leave the tree. It reports whether that worked.
func adoptOrphans() bool { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil }

func listProcesses() ([]process, error) {
	self := os.Getpid()
	if link, _ := os.Readlink("/proc/self"); link != strconv.Itoa(self) {
		return nil, errors.New("/proc is missing, or belongs to another PID namespace")
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var all []process
	for _, entry := range entries {
		if p, ok := readProcess(entry.Name()); ok {
			all = append(all, p)
		}
	}
	// The mount option hidepid hides other users' processes, even if they are children.
	lists, _ := filepath.Glob("/proc/self/task/*/children") // the pattern is valid
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			pid, _ := strconv.Atoi(child)
			if slices.ContainsFunc(all, func(p process) bool { return p.pid == pid }) {
				continue
			}
			p, ok := readProcess(child)
			if !ok {
				p = process{identity: identity{pid: pid}, parent: self, name: "hidden"}
			}
			all = append(all, p)
		}
	}
	return all, nil
}

// readProcess parses /proc/PID/stat; see proc_pid_stat(5).
func readProcess(name string) (p process, ok bool) {
	pid, err := strconv.Atoi(name)
	if err != nil {
		return p, false
	}
	stat, _ := os.ReadFile("/proc/" + name + "/stat") // empty if it has gone
	open := bytes.IndexByte(stat, '(')
	end := bytes.LastIndexByte(stat, ')')
	fields := strings.Fields(string(stat[end+1:]))
	if open < 0 || end < open || len(fields) < 32 {
		return p, false
	}
	field := func(number int) int {
		n, _ := strconv.Atoi(fields[number-3])
		return n
	}
	const term = 1 << (unix.SIGTERM - 1)
	blocked := field(32)&term != 0
	ignored := field(33)&term != 0
	caught := field(34)&term != 0
	return process{
		identity: identity{pid, fields[22-3]}, parent: field(4), group: field(5), session: field(6), name: string(stat[open+1 : end]),
		zombie: fields[0] == "Z", suspended: fields[0] == "T", runnable: fields[0] == "R",
		diesOfTerm: !blocked && !ignored && !caught, ignoresTerm: ignored && !blocked,
	}, true
}

// hasMark reports whether the process was started with the mark in envMarks.
func hasMark(pid int, mark string) bool {
	environment, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ") // empty for another user's
	for variable := range strings.SplitSeq(string(environment), "\x00") {
		if marks, ok := strings.CutPrefix(variable, envMarks+"="); ok {
			return slices.Contains(strings.Fields(marks), mark)
		}
	}
	return false
}
