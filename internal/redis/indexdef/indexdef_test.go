package indexdef

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

// reply reads words, among which < and > enclose an array, and _ is empty.
func reply(text string) resp.Value {
	open := []resp.Value{{Kind: resp.KindArray}}
	for word := range strings.FieldsSeq(text) {
		v := resp.Value{Kind: resp.KindBulk, Str: []byte(word)}
		switch n, isNumber := resp.ParseInt(v.Str); {
		case word == "<":
			open = append(open, resp.Value{Kind: resp.KindArray})
			continue
		case word == ">" && len(open) > 1:
			v, open = open[len(open)-1], open[:len(open)-1]
		case word == "_":
			v.Str = nil
		case isNumber:
			v = resp.Value{Kind: resp.KindInt, Int: n}
		}
		open[len(open)-1].Elems = append(open[len(open)-1].Elems, v)
	}
	return open[0]
}

// One index, as Redis and as valkey-search describe it.
const (
	ofRedis = `index_name i index_options < > index_definition < key_type HASH prefixes < d: > default_score 1 indexes_all false > attributes <
		< identifier w attribute w type TEXT WEIGHT 1 SORTABLE UNF NOSTEM > < identifier t attribute sortable type TAG SEPARATOR 1 CASESENSITIVE >
		< identifier v attribute v type VECTOR algorithm HNSW data_type FLOAT32 dim 3 distance_metric COSINE M 8 ef_construction 100 > > num_docs 0`
	ofValkey = `index_name i index_definition < key_type HASH prefixes < d: > default_score 1 score_field _ > attributes <
		< identifier w attribute w user_indexed_memory 9 type TEXT WITH_SUFFIX_TRIE 0 NO_STEM 1 WEIGHT 1 SORTABLE 1 UNF 0 >
		< identifier t attribute sortable type TAG SEPARATOR 1 CASESENSITIVE 1 size 7 >
		< identifier v attribute v type VECTOR index < capacity 9 dimensions 3 distance_metric Cosine size 0 data_type FLOAT32
		algorithm < name HNSW m 8 ef_construction 100 ef_runtime 20 > > > >
		backfill_in_progress 0 with_offsets 1 min_stem_size 4 language english punctuation ` + usualPunctuation + `| stop_words < ` + usualStopWords + ` >`
)

func withField(field string) string {
	return "index_definition < key_type HASH prefixes < _ > > attributes < < identifier f attribute f type " + field + " > > "
}

var layouts = map[string]string{
	ofRedis: "ON HASH PREFIX 1 d: SCHEMA w TEXT NOSTEM SORTABLE UNF t AS sortable TAG SEPARATOR 1 CASESENSITIVE " +
		"v VECTOR HNSW 10 TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE M 8 EF_CONSTRUCTION 100",
	ofValkey: "ON HASH PREFIX 1 d: SCHEMA w TEXT NOSTEM SORTABLE t AS sortable TAG SEPARATOR 1 CASESENSITIVE " +
		"v VECTOR HNSW 12 TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE M 8 EF_CONSTRUCTION 100 EF_RUNTIME 20",
	`index_options < NOFREQS SKIPINITIALSCAN > index_definition < key_type JSON prefixes < a b > filter @n>1 default_language german
		language_field __language default_score 0.10000000149011612 score_field $.s indexes_all true >
		attributes < < identifier $.t attribute t type TAG SEPARATOR _ > > stopwords_list < >`: "ON JSON PREFIX 2 a b FILTER @n>1 " +
		"LANGUAGE german SCORE 0.1 SCORE_FIELD $.s INDEXALL ENABLE NOFREQS STOPWORDS 0 SCHEMA $.t AS t TAG",
	withField("GEOSHAPE coord_system FLAT"):                                       "ON HASH SCHEMA f GEOSHAPE",
	withField("TEXT WEIGHT 2.5") + "with_offsets 0 punctuation , min_stem_size 6": "ON HASH NOOFFSETS PUNCTUATION , MINSTEMSIZE 6 SCHEMA f TEXT WEIGHT 2.5",
	withField("TAG") + "create_arguments < schema f tag >":                        "schema f tag",
}

func TestLayoutsOfInfo(t *testing.T) {
	for layout, words := range layouts {
		i := ParseInfo(0, "i", reply(layout))
		require.Equal(t, words, strings.Join(i.Words, " "))
		require.Empty(t, i.Obstacle+strings.Join(i.Lost, ""), words)
	}
	redis := ParseInfo(0, "i", reply(ofRedis))
	require.True(t, redis.Resembles(new(ParseInfo(0, "i", reply(ofValkey)))))
	require.False(t, redis.Resembles(new(ParseInfo(0, "i", reply(strings.Replace(ofValkey, "dimensions 3", "dimensions 4", 1))))))
}

func TestNothingIsDroppedInSilence(t *testing.T) {
	require.Contains(t, ParseInfo(0, "i", reply("index_name i fields < >")).Obstacle, "unknown layout")
	require.Contains(t, ParseInfo(0, "i", reply(withField("VECTOR"))).Obstacle, `the vector field "f"`)
	i := ParseInfo(0, "i", reply(withField("TAG NOVEL SORTABLE colour red")))
	require.Equal(t, "ON HASH SCHEMA f TAG SORTABLE", strings.Join(i.Words, " "))
	require.Regexp(t, `"colour" of the field "f".*"novel"`, i.Lost)
}

// serverOf has three databases. It finds a reply by the command, with or without the database before it.
func serverOf(replies map[string]string) Server {
	return func(db int, words ...string) (resp.Value, error) {
		line := strings.Join(words, " ")
		text := cmp.Or(replies[fmt.Sprint(db, " ", line)], replies[line], "-ERR unknown command")
		switch {
		case db > 2:
			return resp.Value{}, resp.ErrorReply("ERR DB index is out of range")
		case text == "EOF":
			return resp.Value{}, io.EOF
		case text[0] == '-':
			return resp.Value{}, resp.ErrorReply(text[1:])
		}
		return reply(text), nil
	}
}

func TestAskingRedis(t *testing.T) {
	replies := map[string]string{"FT._LIST": "i gone", "FT.INFO i": ofRedis, "FT.INFO a": ofRedis, "FT.INFO gone": "-Unknown index name"}
	redis := serverOf(replies)
	all, err := redis.Indexes(AllDatabases)
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.True(t, all[0].HidesAliases)
	require.NoError(t, redis.FindAliases(all, []Definition{{Name: "other", Aliases: []string{"a", "gone", "i"}}}))
	require.Equal(t, []string{"a"}, all[0].Aliases)

	all, err = redis.Indexes(1)
	require.NoError(t, err)
	require.Empty(t, all)

	replies["FT.ALIASLIST i"], replies["FT.SYNDUMP i"] = "c b", "word < 1 >"
	all, err = redis.Indexes(0)
	require.NoError(t, err)
	require.Equal(t, []string{"b", "c"}, all[0].Aliases)
	require.Regexp(t, "synonyms", all[0].Lost)

	for _, failure := range [][2]string{{"FT.ALIASLIST i", "EOF"}, {"FT.INFO i", "-NOPERM"}, {"FT._LIST", "-LOADING"}} {
		replies[failure[0]] = failure[1]
		_, err = redis.Indexes(AllDatabases)
		require.ErrorContains(t, err, failure[1][1:])
	}
	_, err = serverOf(nil).Indexes(AllDatabases)
	require.ErrorIs(t, err, ErrNoSearch)
}

func TestAskingValkey(t *testing.T) {
	all, err := serverOf(map[string]string{"FT._LIST": "i", "1 FT._LIST": " ", "FT.INFO i": ofValkey}).Indexes(AllDatabases)
	require.NoError(t, err)
	require.Equal(t, `[index "i" in database 0 index "i" in database 2]`, fmt.Sprint(all))
}

func TestFromStream(t *testing.T) {
	for line, want := range map[string]string{
		"ft.create i": "FT._CREATEIFNX i", "_FT.DROPINDEX i DD": "FT._DROPINDEXIFX i DD", "_FT._ALTERIFNX i": "FT._ALTERIFNX i",
		"_FT": "_FT", "BF.ADD k": "BF.ADD k", "PING diskv-index": "PING diskv-index", "": "",

		"_FT._DROPINDEXIFX i _FORCEKEEPDOCS": "FT._DROPINDEXIFX i",
		"FT._DROPIFX i _FORCEKEEPDOCS":       "FT._DROPINDEXIFX i",

		"FT.CREATE i withoffsets NOSTOPWORDS MINSTEMSIZE 4 SCHEMA t TEXT NOSUFFIXTRIE tag TAG": "FT._CREATEIFNX i STOPWORDS 0 SCHEMA t TEXT tag TAG",
		"FT.CREATE i PREFIX 2 SCHEMA WITHOFFSETS MINSTEMSIZE 5 SCHEMA NOSUFFIXTRIE TAG":        "FT._CREATEIFNX i PREFIX 2 SCHEMA WITHOFFSETS MINSTEMSIZE 5 SCHEMA NOSUFFIXTRIE TAG",
		"FT.CREATE i PUNCTUATION " + usualPunctuation + " SCHEMA t TEXT WEIGHT 1 NOSUFFIXTRIE": "FT._CREATEIFNX i SCHEMA t TEXT WEIGHT 1",
		"FT.CREATE i PREFIX 9": "FT._CREATEIFNX i PREFIX 9",
	} {
		require.Equal(t, want, string(bytes.Join(FromStream(bytes.Fields([]byte(line))), []byte(" "))))
	}
	require.Equal(t, Command(Drop, "i"), FromStream(Command("PING", string(Wrap(Command(Drop, "i"))))))
	other := Command("PING", string(Wrap(Command("DEL", "k"))))
	require.Equal(t, other, FromStream(other))
}

func TestGoldenBytes(t *testing.T) {
	const one = "\x01\x00\x00\x00"
	require.Equal(t, "\x02"+one+"i"+one+one+"a"+one+one+"w", string(Definition{2, "i", []string{"w"}, []string{"a"}}.Encode()))
	require.Equal(t, "diskv-index"+one+one+"w", string(Wrap(Command("w"))))
}

func FuzzDecode(f *testing.F) {
	f.Add(Definition{2, "i", []string{"SCHEMA", ""}, []string{"a"}}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if d, err := Decode(b); err == nil {
			require.Equal(t, b, d.Encode())
		}
	})
}

func FuzzFromStream(f *testing.F) {
	f.Add([]byte("PING"), Wrap(Command(Drop, "i")))
	f.Add([]byte("_ft.create"), []byte("i"))
	f.Fuzz(func(t *testing.T, name, arg []byte) {
		once := FromStream([][]byte{name, arg})
		require.Equal(t, once, FromStream(once))
	})
}

func FuzzParseInfo(f *testing.F) {
	for layout := range layouts {
		f.Add(layout)
	}
	f.Fuzz(func(t *testing.T, text string) {
		i := ParseInfo(0, "i", reply(text))
		require.Equal(t, i, ParseInfo(0, "i", reply(text)))
		require.True(t, i.Obstacle != "" || len(i.outline) > 3)
	})
}
