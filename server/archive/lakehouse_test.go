package archive_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/stretchr/testify/require"

	"spoor/engine/objstore"
	"spoor/server/archive/lakehouse"
)

// iceTable is the Iceberg table as another program finds it.
type iceTable struct {
	Location        string            `json:"location"`
	Properties      map[string]string `json:"properties"`
	CurrentSchemaID int               `json:"current-schema-id"`
	Schemas         []*iceberg.Schema `json:"schemas"`
	Current         int64             `json:"current-snapshot-id"`
	Snapshots       []struct {
		ID           int64             `json:"snapshot-id"`
		ManifestList string            `json:"manifest-list"`
		Summary      map[string]string `json:"summary"`
	} `json:"snapshots"`
}

func (w *world) read(key string) []byte {
	w.t.Helper()
	b, _, err := w.store.Read(context.Background(), key)
	require.NoError(w.t, err)
	return b
}

func (w *world) table() *iceTable {
	w.t.Helper()
	table := &iceTable{}
	version := w.read(lakehouse.Events.Dir() + "version-hint.text")
	require.NoError(w.t, json.Unmarshal(w.read(fmt.Sprintf("%sv%s.metadata.json", lakehouse.Events.Dir(), version)), table))
	return table
}

func (table *iceTable) columns() (names []string) {
	for _, s := range table.Schemas {
		if s.ID == table.CurrentSchemaID {
			for _, f := range s.Fields() {
				names = append(names, f.Name)
			}
		}
	}
	return names
}

// checkTable wants the files of all days in the current snapshot of the table, each in the partition of
// its day, and no snapshot with a file that does not exist.
func (w *world) checkTable() {
	w.t.Helper()
	named := map[string]int64{}
	for _, d := range w.allDays() {
		for _, f := range d.Files {
			named[f.Key] = f.Rows
		}
	}
	if len(w.allDays()) == 0 {
		return
	}
	table := w.table()
	root := strings.TrimSuffix(table.Location, "events")
	current := map[string]int64{}
	for _, s := range table.Snapshots {
		manifests, err := iceberg.ReadManifestList(bytes.NewReader(w.read(strings.TrimPrefix(s.ManifestList, root))))
		require.NoError(w.t, err)
		for _, m := range manifests {
			b := w.read(strings.TrimPrefix(m.FilePath(), root))
			require.Len(w.t, b, int(m.Length()))
			entries, err := iceberg.ReadManifest(m, bytes.NewReader(b), true)
			require.NoError(w.t, err)
			for _, e := range entries {
				key := strings.TrimPrefix(e.DataFile().FilePath(), root)
				require.Contains(w.t, named, key, "snapshot %d of %d", s.ID, table.Current)
				day := time.Unix(int64(e.DataFile().Partition()[1000].(iceberg.Date))*24*60*60, 0).UTC()
				require.Contains(w.t, key, "/date="+day.Format(time.DateOnly)+"/")
				if s.ID == table.Current {
					require.NotContains(w.t, current, key)
					current[key] = e.DataFile().Count()
				}
			}
		}
	}
	require.Equal(w.t, named, current)
}

func TestTheTableFollowsThePropertiesOfEvents(t *testing.T) {
	w := newWorld(t, directory(t))
	w.fill(3, 50, 1)
	w.at(3, 2)
	w.round()
	require.Len(t, w.table().Snapshots, 3, "one for the open day, and one for each sealed one")
	require.NotContains(t, w.table().columns(), "properties/coupon:str")

	w.send("", `{"eventId":"c1","eventName":"view","userId":"gone","timestamp":"2026-05-01T10:00:00Z","properties":{"coupon":"X","Coupon":"Y"}}`)
	w.at(3, 4)
	w.restart()
	w.round()
	table := w.table()
	require.Len(t, table.Snapshots, 4)
	require.Equal(t, "append", table.Snapshots[3].Summary["operation"])
	require.Contains(t, table.columns(), "properties/Coupon:str")
	require.NotContains(t, table.columns(), "properties/coupon:str", "engines that ignore case could not read both")
	require.Contains(t, table.Properties["schema.name-mapping.default"], "properties/Coupon:str")
	w.checkTable()

	w.eraseUser("gone")
	w.round()
	w.now = w.now.Add(3 * time.Hour)
	w.round()
	w.checkTable()
	table = w.table()
	require.Len(t, table.Snapshots, 1, "earlier snapshots contained the person")
	require.NotContains(t, table.columns(), "properties/Coupon:str")
	require.Contains(t, table.columns(), "properties/price:num")
	require.NotContains(t, w.everything(), "oupon")
}

func TestATableThatCannotBeReadIsWrittenAgain(t *testing.T) {
	for name, damage := range map[string]func(w *world, version string){
		"damaged metadata": func(w *world, version string) {
			key := lakehouse.Events.Dir() + "v" + version + ".metadata.json"
			require.NoError(w.t, w.store.Put(t.Context(), key, strings.NewReader("{"), 1))
		},
		"no metadata": func(w *world, _ string) {
			var keys []string
			require.NoError(w.t, w.store.List(t.Context(), lakehouse.Events.Dir(), func(o objstore.Object) error {
				keys = append(keys, o.Key)
				return nil
			}))
			for _, key := range keys {
				require.NoError(w.t, w.store.Remove(t.Context(), key))
			}
		},
		"a change by another program": func(w *world, version string) {
			n, err := strconv.Atoi(version)
			require.NoError(w.t, err)
			changed := w.read(lakehouse.Events.Dir() + "v" + version + ".metadata.json")
			for _, o := range []struct{ key, content string }{
				{fmt.Sprintf("%sv%d.metadata.json", lakehouse.Events.Dir(), n+1), strings.ReplaceAll(string(changed), "snap_", "snap-")},
				{lakehouse.Events.Dir() + "version-hint.text", strconv.Itoa(n + 1)},
			} {
				require.NoError(w.t, w.store.Put(t.Context(), o.key, strings.NewReader(o.content), int64(len(o.content))))
			}
		},
		"an archive that was moved": func(w *world, version string) {
			key := lakehouse.Events.Dir() + "v" + version + ".metadata.json"
			location := w.table().Location
			moved := strings.ReplaceAll(string(w.read(key)), location, "file:///elsewhere/events")
			require.NotContains(w.t, moved, location)
			require.NoError(w.t, w.store.Put(t.Context(), key, strings.NewReader(moved), int64(len(moved))))
		},
		"a damaged manifest list": func(w *world, _ string) { w.spoilMetadata("snap_") },
		"a damaged manifest":      func(w *world, _ string) { w.spoilMetadata("2026-05-02") },
		"an old hint": func(w *world, _ string) {
			require.NoError(w.t, w.store.Put(t.Context(), lakehouse.Events.Dir()+"version-hint.text", strings.NewReader("1"), 1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, directory(t))
			w.fill(3, 50, 1)
			w.at(4, 2)
			w.round()
			damage(w, string(w.read(lakehouse.Events.Dir()+"version-hint.text")))
			w.restart()
			w.round()
			w.check(day0.AddDate(0, 0, 3))
			require.Equal(t, "file://"+filepath.ToSlash(w.store.String())+"/events", w.table().Location)
		})
	}
}

// spoilMetadata overwrites the Avro files of the table whose names have a prefix.
func (w *world) spoilMetadata(prefix string) {
	var keys []string
	require.NoError(w.t, w.store.List(w.t.Context(), lakehouse.Events.Dir()+prefix, func(o objstore.Object) error {
		keys = append(keys, o.Key)
		return nil
	}))
	require.NotEmpty(w.t, keys)
	for _, key := range keys {
		require.NoError(w.t, w.store.Put(w.t.Context(), key, strings.NewReader("Obj"), 3))
	}
}

func TestDamagedMetadataDoesNotKeepDeletionsFromTheArchive(t *testing.T) {
	for _, prefix := range []string{"snap_", "2026-05-02"} {
		t.Run(prefix, func(t *testing.T) {
			w := newWorld(t, directory(t))
			w.fill(3, 50, 1)
			w.send("", `{"eventId":"c1","eventName":"view","userId":"gone","timestamp":"2026-05-02T10:00:00Z","properties":{"coupon":"X"}}`)
			w.at(4, 2)
			w.round()
			w.spoilMetadata(prefix)
			w.eraseUser("gone")
			w.round()
			w.now = w.now.Add(3 * time.Hour)
			w.round()
			w.check(day0.AddDate(0, 0, 3))
			require.False(t, strings.Contains(w.everything(), "coupon"), "a file still has the column")
		})
	}
}

func TestADamagedFileDoesNotKeepDamagedMetadataFromBeingReplaced(t *testing.T) {
	w := newWorld(t, directory(t))
	w.fill(1, 300, 4)
	w.at(2, 2)
	w.round()
	files := w.days()[0].Files
	require.NoError(t, w.store.Remove(t.Context(), files[0].Key))
	require.NoError(t, w.store.Put(t.Context(), files[1].Key, bytes.NewReader(make([]byte, files[1].Bytes)), files[1].Bytes))
	w.spoilMetadata("snap_")
	w.eraseUser("u1")
	w.restart()
	w.round()
	w.check(day0.AddDate(0, 0, 1))
}

func TestDamagedMetadataOfAnOldDayIsReplacedWithinADay(t *testing.T) {
	w := newWorld(t, directory(t))
	w.fill(3, 50, 1)
	w.at(4, 2)
	w.round()
	w.spoilMetadata("2026-05-01")
	w.at(5, 2)
	w.round()
	w.checkTable()
}
