package backup_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/ops/backup"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// unzip returns the archive entries of a backup by name.
func unzip(t testing.TB, file []byte) map[string][]byte {
	t.Helper()
	z, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]byte{}
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		if all[f.Name], err = io.ReadAll(r); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func zipEntries(t testing.TB, all map[string][]byte) []byte {
	t.Helper()
	var file bytes.Buffer
	z := zip.NewWriter(&file)
	for name, text := range all {
		w, err := z.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(text); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// forge modifies a backup and signs it again with the given keys.
func forge(t testing.TB, set *keys.Set, file []byte, change func(*backup.Manifest, map[string][]byte)) []byte {
	t.Helper()
	all := unzip(t, file)
	var m backup.Manifest
	if err := json.Unmarshal(all["manifest.json"], &m); err != nil {
		t.Fatal(err)
	}
	change(&m, all)
	for i, s := range m.Streams {
		sum := sha256.Sum256(all["streams/"+s.Name])
		m.Streams[i].SHA256, m.Streams[i].Bytes = hex.EncodeToString(sum[:]), int64(len(all["streams/"+s.Name]))
	}
	var err error
	if all["manifest.json"], err = json.Marshal(m); err != nil {
		t.Fatal(err)
	}
	if all["manifest.sig"], err = set.Issuer.Sign(append([]byte("statuswire backup\n"), all["manifest.json"]...)); err != nil {
		t.Fatal(err)
	}
	return zipEntries(t, all)
}

func TestRestoreRejectsInvalidFileWithoutChanges(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	i := install(t, set)
	i.publish(t, 3000)
	i.addAuditRecord(t, "audit.denied", "kept")
	file := i.takeBackup(t)
	other := makeKeys(t)
	changed := bytes.Clone(file)
	changed[len(file)/3] ^= 1
	before := i.state(t)
	for name, c := range map[string]struct {
		file []byte
		want error
	}{
		"no backup":   {[]byte("hello"), backup.ErrCorrupt},
		"cut":         {file[:len(file)-10], backup.ErrCorrupt},
		"half":        {file[:len(file)/2], backup.ErrCorrupt},
		"flipped bit": {changed, backup.ErrCorrupt},
		"missing stream": {forge(t, set, file, func(m *backup.Manifest, _ map[string][]byte) {
			m.Streams = m.Streams[1:]
		}), backup.ErrCorrupt},
		"duplicate stream": {forge(t, set, file, func(m *backup.Manifest, _ map[string][]byte) {
			m.Streams[1] = m.Streams[0]
		}), backup.ErrCorrupt},
		"newer file format": {forge(t, set, file, func(m *backup.Manifest, _ map[string][]byte) {
			m.Format++
		}), backup.ErrNewerVersion},
		"newer data format": {forge(t, set, file, func(m *backup.Manifest, _ map[string][]byte) {
			m.DataFormat++
		}), backup.ErrNewerVersion},
		"other installation": {forge(t, other, file, func(m *backup.Manifest, _ map[string][]byte) {
			m.Installation, _ = other.Issuer.PublicKey()
		}), backup.ErrWrongIssuer},
		"wrong signature": {forge(t, other, file, func(*backup.Manifest, map[string][]byte) {}), backup.ErrCorrupt},
		"forged audit record": {func() []byte {
			all := unzip(t, file)
			all["streams/AUDIT"] = all["streams/AUDIT_ADMIN"]
			return zipEntries(t, all)
		}(), backup.ErrCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			err := i.restore(t, c.file, true)
			if !errors.Is(err, status.ErrBadRequest) || !strings.Contains(err.Error(), c.want.Error()) {
				t.Errorf("%v, want %v", err, c.want)
			}
			if current := i.state(t); !reflect.DeepEqual(current, before) {
				t.Errorf("the stream changed from %+v to %+v", before, current)
			}
		})
	}
}

// A truncated snapshot simulates the real causes of failure, which are disk and server errors.
func TestFailedRestoreRollsBackStream(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	i := install(t, set)
	i.publish(t, 20000)
	i.putEntry(t, natsconf.ComponentDirectory, "directory.c1", "alice's")
	file := forge(t, set, i.takeBackup(t), func(_ *backup.Manifest, all map[string][]byte) {
		all["streams/STATUS"] = all["streams/STATUS"][:len(all["streams/STATUS"])/2]
	})
	i.publish(t, 10)
	before := i.state(t)
	err := i.restore(t, file, true)
	if err == nil || !strings.Contains(err.Error(), "AUDIT_ADMIN restored, STATUS and later streams are unchanged") {
		t.Errorf("%v", err)
	}
	if current := i.state(t); !reflect.DeepEqual(current, before) {
		t.Errorf("the stream changed from %+v to %+v", before, current)
	}
	i.store(t, natsconf.ComponentBroadcaster, &nats.Msg{Subject: "ingest.c1.engine"})
	if n := len(i.messages(t, engine.StreamStatus)); n != 20011 {
		t.Errorf("%d statuses", n)
	}
	if err := i.Health(); err != nil {
		t.Error(err)
	}
}

func TestSaveCreatesFileOnlyWhenComplete(t *testing.T) {
	t.Parallel()
	i := install(t, makeKeys(t))
	whole := i.takeBackup(t)
	path := filepath.Join(t.TempDir(), "today.backup")
	broken := errors.New("broken off")
	for name, write := range map[string]func(io.Writer) error{
		"write error":  func(w io.Writer) error { _, err := w.Write(whole[:100]); return errors.Join(err, broken) },
		"missing data": func(w io.Writer) error { _, err := w.Write(whole[100:]); return err },
	} {
		if _, err := backup.Save(t.Context(), path, write); !errors.Is(err, broken) && !errors.Is(err, backup.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		if left, err := os.ReadDir(filepath.Dir(path)); err != nil || len(left) > 0 {
			t.Errorf("%s: left are %v, %v", name, left, err)
		}
	}
	for _, path := range []string{"-", t.TempDir(), os.DevNull} {
		asked := false
		if _, err := backup.Save(t.Context(), path, func(io.Writer) error { asked = true; return nil }); err == nil || asked || !strings.Contains(err.Error(), "name a file") {
			t.Errorf("%s: %v, write called: %v", path, err, asked)
		}
	}
	if _, err := backup.Save(t.Context(), path, func(w io.Writer) error { _, err := w.Write(whole); return err }); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
		t.Errorf("%v, %v: the file is readable by others", info.Mode(), err)
	}
	saved, err := backup.Load(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer saved.Close()
	if saved.Bytes != int64(len(whole)) || saved.Manifest.Version != "1.2.3" {
		t.Errorf("%+v", saved)
	}
}

// FuzzOpen checks that any input is either read or rejected, without allocating more memory
// than its size.
func FuzzOpen(f *testing.F) {
	set, err := keys.Load(f.TempDir())
	if err != nil {
		f.Fatal(err)
	}
	all := map[string][]byte{"streams/STATUS": []byte("x"), "manifest.json": []byte(`{"format":1,"streams":[{"name":"STATUS","bytes":1}]}`), "manifest.sig": []byte("s")}
	f.Add(zipEntries(f, all))
	f.Add([]byte("PK\x05\x06"))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := backup.Open(bytes.NewReader(data), int64(len(data)))
		if err != nil {
			if !errors.Is(err, backup.ErrCorrupt) && !errors.Is(err, backup.ErrNewerVersion) {
				t.Errorf("%v", err)
			}
			return
		}
		if file.Check(t.Context()) == nil && file.Verify(t.Context(), set.Issuer) == nil {
			t.Error("a forged file passed verification")
		}
	})
}

func TestManifestDataFormatDefaultsTo2(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	file := install(t, set).takeBackup(t)
	all := unzip(t, file)
	marked := all["manifest.json"]
	all["manifest.json"] = regexp.MustCompile(`"data_format": \d+,`).ReplaceAll(marked, nil)
	if bytes.Equal(marked, all["manifest.json"]) {
		t.Fatalf("no data format in %s", marked)
	}
	unmarked := zipEntries(t, all)
	f, err := backup.Open(bytes.NewReader(unmarked), int64(len(unmarked)))
	if err != nil || f.Manifest.DataFormat != 2 {
		t.Errorf("%+v: %v", f, err)
	}
}
