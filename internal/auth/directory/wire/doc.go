// Package wire is what Statuswire and a team's own directory say to each other in JSON,
// the same for every kind of directory that speaks it, whatever carries it.
//
//	may the user see it      {"conversation":"c1","user":"alice"}  {"allowed":true,"ttl":"30s"}
//	is there one             {"conversation":"c1"}                 {"allowed":true,"categories":["render"]}
//	which are the user's     {"user":"alice","limit":100}          {"conversations":["c1","c2"]}
//	something has changed    {"conversation":"c1"}, {"user":"alice"}, both, or {} for everything
//
// What comes from the team is read by the letter: a name that is not known, stands twice
// or has a value of another type makes all of it unreadable, so that a slip is found when
// it is made, and never lets anybody in. Errors quote nothing but names.
package wire
