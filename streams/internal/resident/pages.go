package resident

const (
	minSlabBytes = 2 * pageBytes
	maxSlabBytes = 2 << 20 // a huge page
)

// pages allocates the pages of one tree. It takes memory in slabs, and returns all of it at once.
type pages struct {
	pool  *Pool
	slabs []slab
	bytes int
	free  [][]byte
}

// slab is memory from the operating system, or else from the heap.
type slab struct {
	memory []byte
	mapped bool
}

// cost returns what the slab counts in a state.Budget. That measures the live heap, of which the
// garbage collector makes each byte take two.
func (s slab) cost() int64 {
	if s.mapped {
		return int64(len(s.memory) / 2)
	}
	return int64(len(s.memory))
}

// take succeeds also beyond the pool's limit, which the store checks after each change.
func (p *pages) take() []byte {
	if len(p.free) == 0 {
		p.grow()
	}
	page := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	return page
}

func (p *pages) give(page []byte) { p.free = append(p.free, page) }

func (p *pages) grow() {
	size := min(max(p.bytes/4/minSlabBytes*minSlabBytes, minSlabBytes), maxSlabBytes)
	s := newSlab(size)
	p.slabs = append(p.slabs, s)
	p.bytes += size
	p.pool.charge(s.cost())
	for at := 0; at < size; at += pageBytes {
		p.give(s.memory[at : at+pageBytes : at+pageBytes])
	}
}

// release returns all pages, which nobody may use afterwards.
func (p *pages) release() {
	for _, s := range p.slabs {
		p.pool.charge(-s.cost())
		s.release()
	}
	*p = pages{}
}
