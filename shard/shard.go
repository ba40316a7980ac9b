// Package shard defines shards: their numbers, the hash that maps each key to a
// shard, and the numbered [Config] that maps shards to groups.
//
// A shard is the same as a hash slot of Redis Cluster. Therefore every Redis
// Cluster client finds the right group by itself:
//
//	shard = CRC16(key, or its {tag}) mod 16384
//
// The hash never changes, because keys are stored in (shard, key) order and
// groups own whole shards. A decoded Config is always valid. Package
// master decides the order of configs, and package kv how a group adopts
// one.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package shard

import (
	"bytes"
	"strconv"
)

// ID is the number of a shard, from 0 to Count-1.
type ID uint16

// Count is the number of shards in every cluster. It can never change, because
// it is part of the protocol and of the storage order.
const Count = 16384

// String returns the shard's number in decimal.
func (id ID) String() string { return strconv.Itoa(int(id)) }

// Of returns the shard of a key. If the key has a hash tag, Of hashes only the
// tag, so keys with the same tag share a shard. The tag is the text between the
// first '{' and the next '}'; an empty tag does not count.
func Of(key []byte) ID {
	return ID(crc16(Tag(key)) % Count)
}

// Tag returns the part of the key that determines its shard: the hash tag, or
// the whole key if it has none. The result aliases key.
func Tag(key []byte) []byte {
	open := bytes.IndexByte(key, '{')
	if open < 0 {
		return key
	}
	length := bytes.IndexByte(key[open+1:], '}')
	if length <= 0 {
		return key
	}
	return key[open+1 : open+1+length]
}

// polynomial of CRC-16/XMODEM: x^16 + x^12 + x^5 + 1, initial value 0, not
// reflected, no final XOR.
const polynomial = 0x1021

// crcTables has at [n][b] the checksum of the byte b before n zero bytes.
var crcTables = makeTables()

func makeTables() *[4][256]uint16 {
	var tables [4][256]uint16
	for i := range 256 {
		crc := uint16(i) << 8
		for n := range tables {
			for range 8 {
				if crc&0x8000 != 0 {
					crc = crc<<1 ^ polynomial
				} else {
					crc <<= 1
				}
			}
			tables[n][i] = crc
		}
	}
	return &tables
}

// crc16 is CRC-16/XMODEM. It takes four bytes in a step, because their look-ups run in parallel.
func crc16(b []byte) uint16 {
	crc, t := uint16(0), crcTables
	odd := len(b) % 4
	for i, c := range b[:odd] { // the initial value is 0, so these do not depend on each other
		crc ^= t[odd-1-i][c]
	}
	for b = b[odd:]; len(b) >= 4; b = b[4:] {
		crc = t[3][byte(crc>>8)^b[0]] ^ t[2][byte(crc)^b[1]] ^ t[1][b[2]] ^ t[0][b[3]]
	}
	return crc
}
