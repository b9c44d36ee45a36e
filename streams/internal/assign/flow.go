package assign

import "container/heap"

// network finds a minimum-cost flow by successive shortest paths. All edges are added before the
// first push, and no cost is negative.
type network struct {
	edges []edge  // an edge has an even index i, and its reverse is at i^1
	out   [][]int // by node
	// potential is added to the cost of the edges that leave a node, and subtracted from those that
	// enter it. It keeps the costs of reverse edges from being negative, as Dijkstra needs.
	potential []int64
}

type edge struct {
	to, free int
	cost     int64
}

func (n *network) addNode() int {
	n.out, n.potential = append(n.out, nil), append(n.potential, 0)
	return len(n.out) - 1
}

func (n *network) addEdge(from, to, capacity int, cost int64) {
	n.out[from] = append(n.out[from], len(n.edges))
	n.out[to] = append(n.out[to], len(n.edges)+1)
	n.edges = append(n.edges, edge{to, capacity, cost}, edge{from, 0, -cost})
}

// push sends one more unit along the cheapest path, which must exist and may reroute earlier units.
func (n *network) push(source, sink int) {
	settled := n.shortestPaths(source, sink)
	for node, s := range settled {
		n.potential[node] += s.distance - settled[sink].distance
	}
	for node := sink; node != source; {
		via := settled[node].via
		n.edges[via].free--
		n.edges[via^1].free++
		node = n.edges[via^1].to
	}
}

// shortestPaths returns the last step to sink, and to each node that is nearer.
func (n *network) shortestPaths(source, sink int) map[int]step {
	settled := map[int]step{}
	queue := &steps{{node: source}}
	for {
		s := heap.Pop(queue).(step)
		if _, ok := settled[s.node]; ok {
			continue
		}
		if settled[s.node] = s; s.node == sink {
			return settled
		}
		for _, i := range n.out[s.node] {
			if e := n.edges[i]; e.free > 0 {
				if _, ok := settled[e.to]; !ok {
					heap.Push(queue, step{e.to, i, s.distance + e.cost + n.potential[s.node] - n.potential[e.to]})
				}
			}
		}
	}
}

// take removes one unit of the flow that leaves node, and returns where it went.
func (n *network) take(node int) int {
	for _, i := range n.out[node] {
		if i%2 == 0 && n.edges[i^1].free > 0 {
			n.edges[i^1].free--
			return n.edges[i].to
		}
	}
	panic("assign: no flow leaves the node")
}

type step struct {
	node, via int // via is an edge
	distance  int64
}

// steps is a heap. Of equally near nodes it yields the lowest, which are those next to the sink.
type steps []step

func (s steps) Len() int      { return len(s) }
func (s steps) Swap(i, j int) { s[i], s[j] = s[j], s[i] }
func (s *steps) Push(x any)   { *s = append(*s, x.(step)) }

func (s steps) Less(i, j int) bool {
	return s[i].distance < s[j].distance || s[i].distance == s[j].distance && s[i].node < s[j].node
}

func (s *steps) Pop() any {
	last := (*s)[len(*s)-1]
	*s = (*s)[:len(*s)-1]
	return last
}
