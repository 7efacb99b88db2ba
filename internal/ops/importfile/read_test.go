package importfile_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/ops/importfile"
)

// read returns each record as "line JSON" or "line error".
func read(file string) (records []string, sum importfile.Summary, err error) {
	sum, err = importfile.Read(strings.NewReader(file), 200, func(r importfile.Record) error {
		if r.Err != nil {
			r.JSON = []byte(r.Err.Error())
		}
		records = append(records, fmt.Sprintf("%d %s", r.Line, r.JSON))
		return nil
	})
	return records, sum, err
}

func utf16LE(ascii string) string {
	return "\xff\xfe" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00"
}

const (
	first  = `{"id":"c1","owner":"alice","members":["bob","auth0|Ann Lee"],"categories":["build","deploy"]}`
	second = `{"id":"007","owner":"zoe"}`
	table  = "id,owner,members,categories\nc1,alice,\"bob, auth0|Ann Lee\",build;deploy\n007,zoe,,\n"
)

func TestAllFormatsYieldSameConversations(t *testing.T) {
	for name, file := range map[string]string{
		"JSON lines":          first + "\n" + second,
		"JSON lines, Windows": "\ufeff" + first + "\r\n\r\n\ufeff" + second + "\r\n",
		"JSON lines, UTF-16":  utf16LE(first + "\r\n" + second + "\r\n"),
		"array":               "[" + first + "," + second + "]",
		"indented array":      "\ufeff[\r\n" + strings.ReplaceAll(first+",\n"+second, ":", ":\r\n  ") + "\n]\n",
		"indented objects":    strings.ReplaceAll(first+"\n"+second, "{", "{\n  "),
		"CSV":                 table,
		"CSV, UTF-16":         utf16LE(table),
		"CSV, CR":             strings.ReplaceAll(table, "\n", "\r"),
		"Excel": "\ufeffsep=;\r\nAll \"open\" chats;;;\r\n;;;\r\n ID ;Owner;MEMBERS;Categories;\r\n" +
			"c1;alice;\"bob\nauth0|Ann Lee\";build, deploy;\r\n;;;\r\n007;zoe\r\n",
		"all columns of a spreadsheet": "\ufeff" + strings.ReplaceAll("\n"+table+"\n", "\n", strings.Repeat(",", 16384)+"\r\n"),
		"a row per member":             "owner_id,member_id,conversation_id,category\nalice,bob,c1,build\nzoe,,007,\n,auth0|Ann Lee,c1,deploy\n",
		"a column each":                "id,owner,member,member,categories\n# a comment\nc1,alice,bob,auth0|Ann Lee,build deploy\nid,owner,member,member,categories\n007,zoe\n",
		"psql --csv":                   "id,owner,members,categories\n" + `c1,alice,"{bob,""auth0|Ann Lee""}","{build,deploy}"` + "\n007,zoe,{NULL},{}\n",
		"psql json_agg":                "id,owner,members,categories\n" + `c1,alice,"[""bob"", ""auth0|Ann Lee""]","[""build"", ""deploy""]"` + "\n007,zoe,[null],[]\n",
		"COPY text":                    "id\towner\tmembers\tcategories\nc1\talice\t{bob,\"auth0|Ann Lee\"}\t{build,deploy}\n007\tzoe\t\\N\t\\N\n",
	} {
		t.Run(name, func(t *testing.T) {
			records, sum, err := read(file)
			for i, r := range records {
				_, records[i], _ = strings.Cut(r, " ")
			}
			if err != nil || sum.Warnings != nil || !slices.Equal(records, []string{first, second}) {
				t.Errorf("got %q, warnings %q, error %v", records, sum.Warnings, err)
			}
		})
	}
}

func TestRecordsAndWarningsHaveLineNumbers(t *testing.T) {
	for name, tt := range map[string]struct {
		file              string
		records, warnings []string // expected prefixes
	}{
		"empty": {file: "\r\n"},
		"psql's table": {
			file:    " id | owner |  members\n----+-------+-----------\n  1 | alice | {\"Ann L\"}\n  2 | zoe   |\n(2 rows)\n\n",
			records: []string{`3 {"id":"1","owner":"alice","members":["Ann L"]}`, `4 {"id":"2","owner":"zoe"}`},
		},
		"a repeated id": {
			file:     "{\"id\":7}\n\n{\"id\":\"8\"}\n{\"id\":\"7\"}\n",
			records:  []string{"1 ", "3 ", "4 "},
			warnings: []string{`line 1 and line 4 have the same id "7"`},
		},
		"a repeated id in an array": {
			file:     "[\n{\"id\":\"a\"},\n\n{\n\"id\":\"a\"}]",
			records:  []string{"2 ", "4 "},
			warnings: []string{"line 2 and line 4 "},
		},
		"a broken first line": {file: "{\"id\":\"a\"\n" + second, records: []string{`1 {"id":"a"`, "2 " + second}},
		"a title above JSON":  {file: "[export]\n" + second, records: []string{"1 [export]", "2 " + second}},
		"too long": {
			file:    "id,owner\na," + strings.Repeat("x", 200) + "\nb,zoe",
			records: []string{"2 the conversation is too long", `3 {"id":"b"`},
		},
		"one bad row fails its whole conversation": {
			file:    "title\nid,owner,member\na,alice,bob\nb,zoe\na,carol,dan\nc,zoe,x,y\n",
			records: []string{`4 {"id":"b"`, `5 the owner is "carol", but line 3 says "alice"`, "6 the row has 4 cells"},
		},
		"bad cells": {
			file:    "id;owner;members\na;1,23457E+17;\nb;zoe;{x\nc;zoe;[1.5]\n",
			records: []string{"2 1,23457E+17 is a number that a spreadsheet has rounded", "3 column members: the list", "4 column members: the list"},
		},
		"a header of more than 64 KiB": {
			file:    "id,owner" + strings.Repeat(",      ", 16381) + ",member\na,zoe" + strings.Repeat(",", 16382) + "bob\n",
			records: []string{`2 {"id":"a","owner":"zoe","members":["bob"]}`},
		},
		"doubtful cells": {
			file:     "id,owner,topic,members\na,zoe,Hi,bob carol\n",
			records:  []string{`2 {"id":"a","owner":"zoe","members":["bob carol"]}`},
			warnings: []string{`line 1: column "topic" is ignored`, `line 2: "bob carol" is read as one member`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			records, sum, err := read(tt.file)
			if err != nil || !slices.EqualFunc(records, tt.records, strings.HasPrefix) || !slices.EqualFunc(sum.Warnings, tt.warnings, strings.HasPrefix) {
				t.Errorf("got %q, warnings %q, error %v", records, sum.Warnings, err)
			}
		})
	}
}

func TestUnreadableFileReturnsSingleError(t *testing.T) {
	for file, want := range map[string]string{
		strings.Repeat("- id: c1\n  owner: alice\n", 100): "unknown file format",
		"c1,alice\nc2,bob\n":                              "a header row",
		"PK\x03\x04\x14\x00":                              "save it as CSV",
		"\x1f\x8b\x08\x00":                                "gzip",
		"id,owner\nc1,alice\nc2,Jos\xe9\n":                "line 3, column 7: byte 0xe9 is not UTF-8",
		"title\nid,owner\nc1,alice\nc2,\"bob\nc3,zoe\n":   "line 4: invalid CSV",
		"id,conversation_id,owner\n1,c1,alice\n":          `"id" and "conversation_id" mean the same`,
		"[\n" + second + ",\n" + second + "\n" + second:   "line 4: invalid JSON",
		"[\n" + second + ",\n":                            "line 2: invalid JSON",
	} {
		records, _, err := read(file)
		if !errors.Is(err, importfile.ErrFormat) || !strings.Contains(err.Error(), want) || records != nil {
			t.Errorf("%.40q: got %q, %v; want an error with %q", file, records, err, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, seed := range []string{first + "\n" + second, "[" + first + "]{\n}", table, utf16LE(table), "id|owner|members\n1|a|{\"b\\\"\",NULL}\n(1 row)"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		last := 0
		sum, err := importfile.Read(bytes.NewReader(file), 200, func(r importfile.Record) error {
			if r.Line < max(last, 1) || (r.Err == nil) == (len(r.JSON) == 0) || len(r.JSON) > 200 || bytes.Contains(r.JSON, []byte("\n")) {
				t.Fatalf("after line %d: %+v", last, r)
			}
			last = r.Line
			return nil
		})
		if errors.Is(err, importfile.ErrFormat) && last > 0 || last > sum.Lines {
			t.Fatalf("a record at line %d of %d, error %v", last, sum.Lines, err)
		}
	})
}
