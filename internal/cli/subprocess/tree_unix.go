//go:build unix

package subprocess

import (
	"crypto/rand"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// envMarks holds a random word for each enclosing command. It identifies a descendant where its
// parent does not.
const envMarks = "STATUSWIRE_EXEC_MARKS"

// identity tells a process from a later one with the same id.
type identity struct {
	pid     int
	started string
}

type process struct {
	identity
	parent, group, session  int
	name                    string
	zombie, suspended       bool
	runnable                bool // false if it is unknown
	diesOfTerm, ignoresTerm bool // false if it is unknown
}

// tree finds the processes of the command, in whichever group or session they are.
//
// Where this process adopts orphans, each of them is below one of its children. Not every child is
// the command's, though: a shell leaves its own to a program that replaces it, as with
// `> >(tee log)`, and the first process of a container gets every orphan.
type tree struct {
	group, session int // of the command
	mark           string
	adopts         bool
	earlier        []process // all processes before the command, if other children are possible
	members        map[identity]bool
	helpers        sync.Map // the ids of the children that this package has started for itself
}

// newTree must be called before the command starts.
func newTree() *tree {
	t := &tree{mark: rand.Text(), adopts: adoptOrphans(), members: map[identity]bool{}}
	if _, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); t.adopts && (!errors.Is(err, syscall.ECHILD) || os.Getpid() == 1) {
		t.earlier, err = listProcesses()
		t.adopts = err == nil
	}
	return t
}

func (t *tree) environment() string {
	return envMarks + "=" + strings.TrimSpace(os.Getenv(envMarks)+" "+t.mark)
}

// census is the state of a tree at one moment.
type census struct {
	members []process // parents come before their children
	// targets are the arguments for kill that reach the members and nothing else. A whole group is
	// named as such, because only that also reaches a process that is just being forked.
	targets []int
	// unknown are adopted processes that may be the command's. They are never signalled.
	unknown []process
	// complete means that the command has no other processes.
	complete bool
}

// count takes a census. Children must not be reaped meanwhile: then a process that forks and exits
// cannot hide its successor, because it is still found as a zombie.
func (t *tree) count() (c census) {
	all, err := listProcesses()
	if err != nil {
		if err := syscall.Kill(-t.group, 0); !errors.Is(err, syscall.ESRCH) {
			c.members = []process{{identity: identity{pid: t.group}, name: "its group"}}
			c.targets = []int{-t.group}
		}
		return c
	}
	c.complete = t.adopts
	children := map[int][]process{}
	for _, p := range all {
		switch {
		case t.isHelper(p), p.zombie && !t.adopts:
		case t.isRoot(p):
			c.members = append(c.members, p)
		case t.adopts && p.parent == os.Getpid() && !t.isForeign(p):
			c.unknown = append(c.unknown, p)
		default:
			children[p.parent] = append(children[p.parent], p)
		}
	}
	for i := 0; i < len(c.members); i++ {
		t.members[c.members[i].identity] = true
		c.members = append(c.members, children[c.members[i].pid]...)
	}
	shared := map[int]bool{0: true, 1: true, syscall.Getpgrp(): true}
	for _, p := range all {
		if !shared[p.group] {
			shared[p.group] = !t.members[p.identity] && !t.isHelper(p) && !p.zombie
		}
	}
	for _, p := range c.members {
		target := -p.group
		if shared[p.group] {
			target = p.pid
		}
		if p.pid > 1 && !slices.Contains(c.targets, target) {
			c.targets = append(c.targets, target)
		}
	}
	return c
}

func (t *tree) isHelper(p process) bool {
	_, ok := t.helpers.Load(p.pid)
	return ok
}

// isRoot reports whether a process is the command's, without looking at its ancestors.
func (t *tree) isRoot(p process) bool {
	known := p.group == t.group || t.members[p.identity]
	if !t.adopts {
		if known {
			return true
		}
		return p.session == t.session && hasMark(p.pid, t.mark)
	}
	if p.parent != os.Getpid() {
		return false
	}
	return t.earlier == nil || known || p.pid == t.group || hasMark(p.pid, t.mark)
}

// isForeign reports whether a process, or its group, is older than the command.
func (t *tree) isForeign(p process) bool {
	return slices.ContainsFunc(t.earlier, func(e process) bool { return e.identity == p.identity || e.group == p.group })
}
