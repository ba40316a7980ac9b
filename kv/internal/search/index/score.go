package index

import (
	"math/bits"

	"diskv/internal/redis/lua/portable"
	"diskv/kv/internal/search/schema"
)

// Scorer is a way to rate the matches. Its products stand in conversions wherever the compiler could fuse them with a sum.
type Scorer uint8

// The scorers.
const (
	BM25 Scorer = iota // the standard formula, and the default
	BM25Norm
	BM25Tanh
	OldBM25
	TFIDF
	TFIDFDocNorm
	DisMax
	DocScore
	Hamming
)

// Scorers has the scorers by their names in SCORER.
var Scorers = map[string]Scorer{
	"BM25STD": BM25, "BM25STD.NORM": BM25Norm, "BM25STD.TANH": BM25Tanh, "BM25": OldBM25,
	"TFIDF": TFIDF, "TFIDF.DOCNORM": TFIDFDocNorm, "DISMAX": DisMax, "DOCSCORE": DocScore, "HAMMING": Hamming,
}

// The parameters of BM25. The scores of Redis show that its k1 has single precision.
const (
	k1 = float64(float32(1.2))
	b  = 0.75
)

// rarity returns the inverse document frequency of a term.
func (s Scorer) rarity(docs, with int) float64 {
	with = max(min(with, docs), 1)
	if s <= BM25Tanh {
		return portable.Log(1 + (float64(docs-with)+0.5)/(float64(with)+0.5))
	}
	return float64(bits.Len(uint(1+docs/with)) - 1)
}

// score gives each hit the score for one term. weight returns the sum of the term's weights in its document.
func (s *search) score(hits []hit, rarity float64, weight func(*hit) float64) {
	if len(hits) == 0 || !s.budget.Spend(s.recordsWork(len(hits))) {
		return
	}
	docs, mean := s.ix.records(), max(float64(s.ix.length), 1)/float64(s.ix.Docs())
	for i := range hits {
		h := &hits[i]
		r, w := docs.get(h.id), weight(h)
		f := w / weightUnit
		switch s.req.Scorer {
		case BM25, BM25Norm, BM25Tanh:
			h.score = rarity * f * (k1 + 1) / (f + float64(k1*(1-b+b*float64(r.length)/mean)))
		case OldBM25:
			h.score = rarity * f / (f + float64(k1*(0.5+mean/(2*weightUnit))))
		case TFIDF:
			h.score = rarity * w / float64(max(r.most, weightUnit))
		case TFIDFDocNorm:
			h.score = rarity * w / float64(max(r.length, weightUnit))
		case DisMax, DocScore, Hamming:
			h.score = f
		}
		s.budget.Pass(nextWork)
	}
}

// weigh turns the sums of the terms' scores into the scores of the documents.
func (s *search) weigh(hits []hit) {
	def, scorer, highest := s.ix.Def, s.req.Scorer, 0.0
	if def.ScoreField != "" && !s.budget.Spend(s.recordsWork(len(hits))) {
		return
	}
	docs := s.ix.records()
	for i := range hits {
		h, own := &hits[i], def.Score
		if def.ScoreField != "" {
			r := docs.get(h.id)
			if score, found := r.number(len(s.ix.defOf(r.key).Fields), nil); found {
				own = score
			}
		}
		switch scorer {
		case DocScore:
			h.score = own
		case Hamming:
			h.score = s.likeness(docs, h.id)
		case DisMax:
		default:
			h.score *= own
		}
		if !(h.score >= 0) { // weights have overflowed
			h.score = 0
		}
		highest = max(highest, h.score)
	}
	for i := 0; i < len(hits) && scorer == BM25Norm && highest > 0; i++ {
		hits[i].score /= highest
	}
	for i := 0; i < len(hits) && scorer == BM25Tanh && s.budget.Spend(seekWork); i++ {
		hits[i].score = portable.Tanh(hits[i].score / s.req.TanhFactor)
	}
}

// likeness returns 1/(1+n) if the payloads of a document and of the request differ in n bits, and 0 unless they have one length.
func (s *search) likeness(docs *records, id uint64) float64 {
	def, wanted := s.ix.Def, s.req.Payload
	if def.PayloadField == "" || len(wanted) == 0 || !s.budget.Spend(seekWork+loadWork+len(wanted)) {
		return 0
	}
	values := s.src.Open(docs.get(id).key).AppendValues(nil, len(def.Fields)+schema.PayloadField)
	if len(values) == 0 || len(values[0].Bytes) != len(wanted) {
		return 0
	}
	differing := 0
	for i, c := range values[0].Bytes {
		differing += bits.OnesCount8(c ^ wanted[i])
	}
	return 1 / float64(1+differing)
}
