package postgres

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jeroenrinzema/psql-wire/codes"
	sqlite3 "github.com/ncruces/go-sqlite3"

	"spoor/engine/query/sql"
)

// Clients find out about tables from the system catalogs of PostgreSQL. For a statement that reads them, they are tables in
// SQLite with the rows for events, persons, sessions and saved queries. Those about what Spoor does not have are empty.

// catalogs has a line for each of these tables: its name and columns. Columns are texts unless a letter says otherwise:
// i for integers, b for booleans, o for object ids, a for arrays.
const catalogs = `
pg_namespace oid:o nspname nspowner:o nspacl:a
pg_class oid:o relname relnamespace:o reltype:o reloftype:o relowner:o relam:o relfilenode:o reltablespace:o relpages:i reltuples:i relallvisible:i reltoastrelid:o relhasindex:b relisshared:b relpersistence relkind relnatts:i relchecks:i relhasrules:b relhastriggers:b relhassubclass:b relrowsecurity:b relforcerowsecurity:b relispopulated:b relreplident relispartition:b relrewrite:o relfrozenxid:i relminmxid:i relacl:a reloptions:a relpartbound
pg_attribute attrelid:o attname atttypid:o attlen:i attnum:i atttypmod:i attndims:i attbyval:b attalign attstorage attcompression attnotnull:b atthasdef:b atthasmissing:b attidentity attgenerated attisdropped:b attislocal:b attinhcount:i attcollation:o attstattarget:i attacl:a attoptions:a attfdwoptions:a
pg_type oid:o typname sql_name typnamespace:o typowner:o typlen:i typbyval:b typtype typcategory typispreferred:b typisdefined:b typdelim typrelid:o typsubscript:o typelem:o typarray:o typinput:o typoutput:o typreceive:o typsend:o typnotnull:b typbasetype:o typtypmod:i typndims:i typcollation:o typdefault typacl:a
pg_database oid:o datname datdba:o encoding:i datlocprovider datistemplate:b datallowconn:b datconnlimit:i dattablespace:o datcollate datctype daticulocale daticurules datlocale datacl:a
pg_roles oid:o rolname rolsuper:b rolinherit:b rolcreaterole:b rolcreatedb:b rolcanlogin:b rolreplication:b rolconnlimit:i rolpassword rolvaliduntil rolbypassrls:b rolconfig:a
pg_user usename usesysid:o usecreatedb:b usesuper:b userepl:b usebypassrls:b passwd valuntil useconfig:a
pg_description objoid:o classoid:o objsubid:i description
pg_shdescription objoid:o classoid:o description
pg_tables schemaname tablename tableowner tablespace hasindexes:b hasrules:b hastriggers:b rowsecurity:b
pg_views schemaname viewname viewowner definition
pg_matviews schemaname matviewname matviewowner tablespace hasindexes:b ispopulated:b definition
pg_am oid:o amname amhandler:o amtype
pg_attrdef oid:o adrelid:o adnum:i adbin
pg_index indexrelid:o indrelid:o indnatts:i indnkeyatts:i indisunique:b indnullsnotdistinct:b indisprimary:b indisexclusion:b indimmediate:b indisclustered:b indisvalid:b indcheckxmin:b indisready:b indislive:b indisreplident:b indkey:a indcollation:a indclass:a indoption:a indexprs indpred
pg_indexes schemaname tablename indexname tablespace indexdef
pg_constraint oid:o conname connamespace:o contype condeferrable:b condeferred:b convalidated:b conrelid:o contypid:o conindid:o conparentid:o confrelid:o confupdtype confdeltype confmatchtype conislocal:b coninhcount:i connoinherit:b conkey:a confkey:a conpfeqop:a conppeqop:a conffeqop:a confdelsetcols:a conexclop:a conbin
pg_proc oid:o proname pronamespace:o proowner:o prolang:o provariadic:o prokind prosecdef:b proisstrict:b proretset:b provolatile pronargs:i prorettype:o proargtypes:a proallargtypes:a proargmodes:a proargnames:a prosrc
pg_enum oid:o enumtypid:o enumsortorder:i enumlabel
pg_range rngtypid:o rngsubtype:o rngmultitypid:o
pg_inherits inhrelid:o inhparent:o inhseqno:i inhdetachpending:b
pg_sequence seqrelid:o seqtypid:o seqstart:i seqincrement:i seqmax:i seqmin:i seqcache:i seqcycle:b
pg_sequences schemaname sequencename
pg_trigger oid:o tgrelid:o tgparentid:o tgname tgfoid:o tgtype:i tgenabled tgisinternal:b tgconstraint:o
pg_rewrite oid:o rulename ev_class:o ev_type ev_enabled is_instead:b
pg_policy oid:o polname polrelid:o polcmd polpermissive:b polroles:a polqual polwithcheck
pg_statistic_ext oid:o stxrelid:o stxname stxnamespace:o stxowner:o stxstattarget:i stxkeys:a stxkind:a
pg_publication oid:o pubname puballtables:b
pg_publication_rel oid:o prpubid:o prrelid:o prqual prattrs:a
pg_publication_namespace oid:o pnpubid:o pnnspid:o
pg_depend classid:o objid:o objsubid:i refclassid:o refobjid:o refobjsubid:i deptype
pg_tablespace oid:o spcname spcowner:o
pg_collation oid:o collname collnamespace:o collprovider collisdeterministic:b collcollate
pg_extension oid:o extname extnamespace:o extversion
pg_language oid:o lanname
pg_foreign_table ftrelid:o ftserver:o ftoptions:a
pg_foreign_server oid:o srvname
pg_partitioned_table partrelid:o partstrat partnatts:i
pg_auth_members roleid:o member:o grantor:o admin_option:b
pg_settings name setting unit category short_desc vartype
pg_stat_user_tables relid:o schemaname relname n_live_tup:i
pg_stat_activity datid:o datname pid:i usename application_name state query
pg_locks locktype database:o relation:o pid:i mode granted:b
pg_operator oid:o oprname
pg_opclass oid:o opcname
pg_cast oid:o castsource:o casttarget:o
information_schema.schemata catalog_name schema_name schema_owner
information_schema.tables table_catalog table_schema table_name table_type is_insertable_into is_typed
information_schema.views table_catalog table_schema table_name view_definition check_option is_updatable
information_schema.columns table_catalog table_schema table_name column_name ordinal_position:i column_default is_nullable data_type character_maximum_length:i character_octet_length:i numeric_precision:i numeric_precision_radix:i numeric_scale:i datetime_precision:i interval_type collation_name domain_name udt_catalog udt_schema udt_name is_identity identity_generation is_generated generation_expression is_updatable
information_schema.key_column_usage constraint_catalog constraint_schema constraint_name table_catalog table_schema table_name column_name ordinal_position:i position_in_unique_constraint:i
information_schema.table_constraints constraint_catalog constraint_schema constraint_name table_catalog table_schema table_name constraint_type
information_schema.referential_constraints constraint_catalog constraint_schema constraint_name unique_constraint_schema unique_constraint_name match_option update_rule delete_rule
information_schema.constraint_column_usage table_catalog table_schema table_name column_name constraint_catalog constraint_schema constraint_name
information_schema.routines specific_schema specific_name routine_schema routine_name routine_type data_type
information_schema.parameters specific_schema specific_name ordinal_position:i parameter_mode parameter_name data_type
information_schema.table_privileges grantor grantee table_catalog table_schema table_name privilege_type is_grantable with_hierarchy
information_schema.role_table_grants grantor grantee table_catalog table_schema table_name privilege_type is_grantable with_hierarchy
information_schema.triggers trigger_schema trigger_name event_object_schema event_object_table
information_schema.sequences sequence_schema sequence_name
`

var catalogTables = readCatalogs()

func readCatalogs() map[string][]Column {
	types := map[string]Type{"": Text, "i": Int, "b": Bool, "o": OID, "a": TextArray}
	tables := map[string][]Column{}
	for line := range strings.Lines(strings.TrimSpace(catalogs)) {
		words := strings.Fields(line)
		for _, word := range words[1:] {
			name, typ, _ := strings.Cut(word, ":")
			tables[words[0]] = append(tables[words[0]], Column{Name: name, Type: types[typ]})
		}
	}
	return tables
}

// catalogTable returns the name in SQLite of a system catalog.
func catalogTable(schema, name string) string {
	if schema == informationSchema {
		return schema + "." + name
	}
	return name
}

func catalogColumns(schema, name string) ([]Column, bool) {
	if schema != "" && schema != catalogSchema && schema != informationSchema {
		return nil, false
	}
	columns, ok := catalogTables[catalogTable(schema, name)]
	return columns, ok
}

// Object ids. Those of types are PostgreSQL's, which clients have built in.
const (
	ownerID    = 10
	catalogID  = 11
	publicID   = 2200
	savedID    = 2201
	databaseID = 16000
	firstID    = 16384 // of tables
)

// catalogType is how the catalogs describe a type: its name in them and in SQL, size in bytes and category.
type catalogType struct {
	typ      Type
	name     string
	size     int
	category string
}

var catalogTypes = []catalogType{
	{Text, "text", -1, "S"},
	{Int, "int8", 8, "N"},
	{Float, "float8", 8, "N"},
	{Bool, "bool", 1, "B"},
	{Timestamp, "timestamp", 8, "D"},
	{TimestampTZ, "timestamptz", 8, "D"},
	{Date, "date", 4, "D"},
	{Interval, "interval", 16, "T"},
	{JSON, "json", -1, "U"},
	{OID, "oid", 4, "N"},
	{TextArray, "_text", -1, "A"},
}

// describedType is the type with which the catalogs describe a column.
func describedType(t Type) catalogType {
	for _, c := range catalogTypes {
		if c.typ.oid() == t.oid() {
			return c
		}
	}
	return catalogTypes[0]
}

// maxShown is how many columns of a table clients see. They can use the others by name.
const maxShown = 500

func (t *Table) shown() []Column { return t.Columns[:min(len(t.Columns), maxShown)] }

// oidOf returns the object id of a table; 0 if there is none.
func (t *translator) oidOf(name string) int {
	name = strings.ReplaceAll(name, `"`, "")
	if _, last, found := strings.Cut(name, "."); found {
		name = last
	}
	for i, table := range t.tables() {
		if table.Name == name {
			return firstID + i
		}
	}
	return 0
}

// arrayInput is the id of the function that reads arrays. Drivers recognize array types by it.
const arrayInput = 750

// catalogCast translates casts between the name of an object and its id.
func (t *translator) catalogCast(e expr, typ string) expr {
	name := strings.TrimPrefix(e.constant, catalogSchema+".")
	id := 0
	switch {
	case e.isConstant && typ == "regclass" && catalogTables[name] != nil: // tells kinds of descriptions apart
		id = 1259
	case e.isConstant && typ == "regclass":
		if id = t.oidOf(e.constant); id == 0 {
			return t.fail(codes.UndefinedTable, "relation %q does not exist", e.constant)
		}
	case e.isConstant && name == "array_in":
		id = arrayInput
	}
	if id > 0 || e.isConstant && (typ == "regproc" || typ == "regprocedure") {
		return expr{text: fmt.Sprint(id), typ: OID}
	}
	source, known := map[string]string{
		"regclass": "relname from pg_class", "regtype": "sql_name from pg_type", "regnamespace": "nspname from pg_namespace", "regrole": "rolname from pg_roles",
	}[typ]
	if !known {
		return e
	}
	t.out.catalog = true
	column, table, _ := strings.Cut(source, " from ")
	if e.typ.isNumber() {
		return expr{text: "(select " + source + " where oid = " + e.text + ")", typ: Text}
	}
	return expr{text: "(select oid from " + table + " where " + column + " = " + e.text + ")", typ: OID}
}

// addCatalogs creates the system catalogs in a database.
func (t *translator) addCatalogs(db *sqlite3.Conn) error {
	var script strings.Builder
	for name, columns := range catalogTables {
		list := make([]string, len(columns))
		for i, c := range columns {
			list[i] = quoteName(c.Name)
		}
		fmt.Fprintf(&script, "create table %s(%s);\n", quoteName(name), strings.Join(list, ", "))
	}
	insert := func(table string, values map[string]any) {
		var names, texts []string
		for name, value := range values {
			names = append(names, quoteName(name))
			if text, ok := value.(string); ok {
				texts = append(texts, quoteText(text))
			} else {
				texts = append(texts, fmt.Sprint(value))
			}
		}
		fmt.Fprintf(&script, "insert into %s(%s) values(%s);\n", quoteName(table), strings.Join(names, ", "), strings.Join(texts, ", "))
	}
	database, user := t.session.database, t.session.user
	for id, name := range map[int]string{catalogID: catalogSchema, catalogID + 1: informationSchema, publicID: publicSchema, savedID: savedSchema} {
		insert("pg_namespace", map[string]any{"oid": id, "nspname": name, "nspowner": ownerID})
		insert("information_schema.schemata", map[string]any{"catalog_name": database, "schema_name": name, "schema_owner": user})
	}
	insert("pg_database", map[string]any{
		"oid": databaseID, "datname": database, "datdba": ownerID, "encoding": 6, "datistemplate": false, "datallowconn": true,
		"datcollate": "C", "datctype": "C", "datlocprovider": "c",
	})
	insert("pg_roles", map[string]any{"oid": ownerID, "rolname": user, "rolsuper": false, "rolinherit": true, "rolcanlogin": true, "rolconnlimit": -1})
	insert("pg_user", map[string]any{"usename": user, "usesysid": ownerID, "usesuper": false})
	for name, value := range settings {
		insert("pg_settings", map[string]any{"name": name, "setting": value, "vartype": "string"})
	}
	for _, c := range catalogTypes {
		input := 0
		if c.typ == TextArray {
			input = arrayInput
		}
		insert("pg_type", map[string]any{
			"typinput": input,
			"oid":      c.typ.oid(), "typname": c.name, "sql_name": c.typ.String(), "typnamespace": catalogID, "typowner": ownerID, "typlen": c.size, "typtype": "b",
			"typcategory": c.category, "typisdefined": true, "typdelim": ",", "typrelid": 0, "typelem": 0, "typarray": 0, "typnotnull": false, "typbasetype": 0,
			"typtypmod": -1, "typndims": 0, "typcollation": 0,
		})
	}
	tables := t.tables()
	for i := range tables {
		t.describe(&tables[i], firstID+i, insert)
	}
	return errors.Join(db.Exec(script.String()))
}

// describe adds the rows about a table.
func (t *translator) describe(table *Table, id int, insert func(string, map[string]any)) {
	database, user := t.session.database, t.session.user
	namespace, kind, typeOfTable := publicID, "r", "BASE TABLE"
	columns := table.shown()
	if table.Query != "" {
		probe := &translator{find: t.find, session: t.session, now: t.now}
		if _, columns = probe.view(table); probe.err != nil {
			columns = nil // reading it says why
		}
		namespace, kind, typeOfTable = savedID, "v", "VIEW"
		insert("pg_views", map[string]any{"schemaname": table.schema(), "viewname": table.Name, "viewowner": user, "definition": table.Query})
		insert("information_schema.views", map[string]any{"table_catalog": database, "table_schema": table.schema(), "table_name": table.Name, "view_definition": table.Query})
	} else {
		insert("pg_tables", map[string]any{"schemaname": table.schema(), "tablename": table.Name, "tableowner": user, "hasindexes": false})
	}
	insert("pg_class", map[string]any{
		"oid": id, "relname": table.Name, "relnamespace": namespace, "reltype": 0, "reloftype": 0, "relowner": ownerID, "relam": 0, "reltablespace": 0, "relpages": 0,
		"reltuples": -1, "reltoastrelid": 0, "relhasindex": false, "relisshared": false, "relpersistence": "p", "relkind": kind, "relnatts": len(columns), "relchecks": 0, "relhasrules": false,
		"relhastriggers": false, "relhassubclass": false, "relrowsecurity": false, "relforcerowsecurity": false, "relispopulated": true, "relreplident": "d", "relispartition": false,
	})
	insert("information_schema.tables", map[string]any{"table_catalog": database, "table_schema": table.schema(), "table_name": table.Name, "table_type": typeOfTable, "is_insertable_into": "NO", "is_typed": "NO"})
	insert("information_schema.table_privileges", map[string]any{"grantee": user, "table_catalog": database, "table_schema": table.schema(), "table_name": table.Name, "privilege_type": "SELECT"})
	insert("information_schema.role_table_grants", map[string]any{"grantee": user, "table_catalog": database, "table_schema": table.schema(), "table_name": table.Name, "privilege_type": "SELECT"})
	if table.About != "" {
		insert("pg_description", map[string]any{"objoid": id, "classoid": 1259, "objsubid": 0, "description": table.About})
	}
	for i, c := range columns {
		described := describedType(c.Type)
		insert("pg_attribute", map[string]any{
			"attrelid": id, "attname": c.Name, "atttypid": c.Type.oid(), "attlen": described.size, "attnum": i + 1, "atttypmod": -1, "attndims": 0, "attnotnull": c.required,
			"atthasdef": false, "atthasmissing": false, "attidentity": "", "attgenerated": "", "attisdropped": false, "attislocal": true, "attinhcount": 0, "attcollation": 0, "attcompression": "", "attstorage": "p",
		})
		insert("information_schema.columns", map[string]any{
			"table_catalog": database, "table_schema": table.schema(), "table_name": table.Name, "column_name": c.Name, "ordinal_position": i + 1,
			"is_nullable": [...]string{"YES", "NO"}[one(c.required)], "data_type": c.Type.String(), "udt_catalog": database, "udt_schema": catalogSchema, "udt_name": described.name,
			"is_identity": "NO", "is_generated": "NEVER", "is_updatable": "NO",
		})
		if c.About != "" {
			insert("pg_description", map[string]any{"objoid": id, "classoid": 1259, "objsubid": i + 1, "description": c.About})
		}
	}
}

// statement returns what the engine runs.
func (t *translator) statement(out *translated, args []any) sql.Statement {
	return sql.Statement{Text: out.text, Args: args, Columns: out.properties, SetUp: func(db *sqlite3.Conn) error {
		if err := addFunctions(db); err != nil {
			return err
		}
		if !out.catalog {
			return nil
		}
		return t.addCatalogs(db)
	}}
}
