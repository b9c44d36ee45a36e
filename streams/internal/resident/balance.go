package resident

import "slices"

// With splits alone, the pages of a store whose keys come and go would be half empty.
const (
	// roomyBytes is the most that a leaf may use to take entries of a full neighbor.
	roomyBytes = pageBytes * 3 / 4
	// mergedBytes is the most that two leaves may use to become one. The rest of the page keeps
	// it from being split again at once.
	mergedBytes = pageBytes * 7 / 8
	// smallBytes is the largest entry for which a neighbor's room is worth taking.
	smallBytes = pageBytes / 16
)

// makeRoom moves entries out of a leaf that lacks the space for another.
func (t *tree) makeRoom(at, space int) {
	switch {
	case space <= smallBytes && at > 0 && t.shift(at-1):
	case space <= smallBytes && at+1 < len(t.leaves) && t.shift(at):
	default:
		t.split(at)
	}
}

func (t *tree) split(at int) {
	left := t.leaves[at]
	middle := left.after(left.used() / 2)
	right := t.newLeaf(left.at(middle).key())
	right.appendFrom(left, middle, left.n)
	left.repack(middle)
	t.leaves = slices.Insert(t.leaves, at+1, right)
}

// shift evens out a leaf and the next, if that leaves room for a small entry in both.
func (t *tree) shift(at int) bool {
	left, right := t.leaves[at], t.leaves[at+1]
	if min(left.used(), right.used()) > roomyBytes {
		return false
	}
	total := left.used() + right.used()
	n, leftBytes := 0, 0
	for ; leftBytes < total/2 && n < left.n+right.n-1; n++ {
		leftBytes += slotBytes + entryOf(left, right, n).size()
	}
	if n == 0 || max(leftBytes, total-leftBytes) > pageBytes-smallBytes {
		return false
	}
	divide(left, right, n)
	return true
}

// divide gives left the first n entries of both leaves, and right the others, of which there are some.
func divide(left, right *leaf, n int) {
	oldLeft, oldRight := left.copyTo(new([pageBytes]byte)), right.copyTo(new([pageBytes]byte))
	left.reset(left.low)
	right.reset(entryOf(&oldLeft, &oldRight, n).key())
	for i := range oldLeft.n + oldRight.n {
		e, to := entryOf(&oldLeft, &oldRight, i), left
		if i >= n {
			to = right
		}
		to.insert(to.n, e[0], e.key(), e.value())
	}
}

// entryOf returns entry i of two neighbors.
func entryOf(left, right *leaf, i int) entry {
	if i < left.n {
		return left.at(i)
	}
	return right.at(i - left.n)
}

// mergeIfSparse gives the entries and the range of a leaf to the one before it, if they fit well.
func (t *tree) mergeIfSparse(at int) {
	if at == 0 {
		return
	}
	left, right := t.leaves[at-1], t.leaves[at]
	if right.n > 0 && left.used()+right.used() > mergedBytes {
		return
	}
	if right.used() > left.free() {
		left.repack(left.n)
	}
	left.appendFrom(right, 0, right.n)
	t.pages.give(right.page)
	t.leaves = slices.Delete(t.leaves, at, at+1)
}
