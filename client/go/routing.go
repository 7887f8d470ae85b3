package flotilla

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"time"

	"flotilla/internal/wire"
)

const slotCount = 16384

var crcTable = func() (table [256]uint16) {
	for i := range table {
		crc := uint16(i) << 8
		for range 8 {
			crc = crc<<1 ^ (crc>>15)*0x1021
		}
		table[i] = crc
	}
	return table
}()

// slotOf returns the CRC16-XMODEM of the key's hash tag, modulo the number of slots.
func slotOf(key string) uint32 {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed && tag != "" {
		key = tag
	}
	var crc uint16
	for i := range len(key) {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^key[i]]
	}
	return uint32(crc % slotCount)
}

// A topology is what the client knows of the cluster. It is never changed once it is published.
//
// Requests name no shard, so any node forwards them. An outdated map thus costs a hop, but never
// makes a call fail.
type topology struct {
	shardMap *wire.GetShardMapResponse // nil at first
	nodes    map[string]node           // by address: the endpoints, and the nodes of the map
	routes   []route                   // in the order of their slots
	links    []*link
	replaced chan struct{} // closed when there is a newer topology
}

type node struct {
	link *link  // nil while the node is not connected
	err  *Error // why not; nil during the first attempt
	stop context.CancelFunc
}

type route struct {
	lastSlot     uint32
	leader, near *link // either may be nil
}

// index derives the routes and links from the map and the nodes.
func (t *topology) index(zone string) {
	for _, n := range t.nodes {
		if n.link != nil {
			t.links = append(t.links, n.link)
		}
	}
	near := map[uint64]*link{}
	for _, n := range t.shardMap.GetNodes() {
		if zone != "" && n.Zone == zone {
			near[n.NodeId] = t.nodes[n.ClientAddress].link
		}
	}
	for _, shard := range t.shardMap.GetShards() {
		r := route{lastSlot: shard.LastSlot, leader: t.nodes[shard.Route.GetLeaderAddress()].link}
		for _, id := range shard.VoterNodeIds {
			if near[id] != nil {
				r.near = near[id]
			}
		}
		t.routes = append(t.routes, r)
	}
	slices.SortFunc(t.routes, func(a, b route) int { return int(a.lastSlot) - int(b.lastSlot) })
}

// routeOf returns the index of the slot's route, or len(t.routes) if there is none.
func (t *topology) routeOf(slot uint32) int {
	return sort.Search(len(t.routes), func(i int) bool { return t.routes[i].lastSlot >= slot })
}

// leaderOf returns nil if the slot's leader is unknown, not connected, or silent.
func (t *topology) leaderOf(slot uint32) *link {
	if i := t.routeOf(slot); i < len(t.routes) {
		if l := t.routes[i].leader; l != nil && !l.isOverdue.Load() {
			return l
		}
	}
	return nil
}

// divide groups keys by shard, or by slot if they seem to be in one shard.
func (t *topology) divide(keys []string) [][]string {
	byShard, bySlot := map[int][]string{}, map[uint32][]string{}
	for _, key := range keys {
		slot := slotOf(key)
		shard := t.routeOf(slot)
		byShard[shard], bySlot[slot] = append(byShard[shard], key), append(bySlot[slot], key)
	}
	if len(byShard) > 1 {
		return slices.Collect(maps.Values(byShard))
	}
	return slices.Collect(maps.Values(bySlot))
}

// choose returns the best link for a slot, or nil if no node is connected.
func (t *topology) choose(slot uint32, stale bool, now time.Duration) *link {
	if i := t.routeOf(slot); i < len(t.routes) {
		r := t.routes[i]
		if stale && r.near != nil && r.near.penalty(now) == 0 {
			return r.near
		}
		if r.leader != nil && r.leader.penalty(now) == 0 {
			return r.leader
		}
	}
	var best *link
	first := rand.IntN(slotCount)
	for i := range t.links {
		l := t.links[(first+i)%len(t.links)]
		if best == nil || l.penalty(now) < best.penalty(now) {
			best = l
		}
	}
	return best
}

// whyDisconnected returns the most telling error of the nodes, and whether waiting is pointless.
// A minority proves nothing: those nodes may be the misconfigured ones.
func (t *topology) whyDisconnected() (why *Error, isFinal bool) {
	why = unreachable("no node has accepted a connection yet")
	refusals := 0
	for _, n := range t.nodes {
		if n.err != nil && !n.err.isTransient() {
			why = n.err
			refusals++
		} else if n.err != nil && refusals == 0 {
			why = n.err
		}
	}
	return why, 2*refusals > len(t.nodes)
}
