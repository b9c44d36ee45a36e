package jsonschema

import (
	"slices"
	"strconv"
)

// combined compares two shapes of which at least one is an allOf, an anyOf or a oneOf.
func (d *differ) combined(r, w *shape) *finding {
	var found *finding
	if r.isCombined() && w.isCombined() {
		found = d.partByPart(r, w)
	} else if found = typeChanged(r, w); found != nil {
		found = all(found, d.likelyCause(r, w))
	}
	if found == nil {
		return nil
	}
	// It is enough that one alternative of the reader accepts all that the writer does, or that one
	// of the writer's conditions implies the reader.
	if (r.isSum() || len(r.parts) == 1) && slices.ContainsFunc(r.parts, func(part *shape) bool { return d.compare(part, w) == nil }) {
		return nil
	}
	if (w.form == allOf || len(w.parts) == 1) && slices.ContainsFunc(w.parts, func(part *shape) bool { return d.compare(r, part) == nil }) {
		return nil
	}
	return found
}

// likelyCause compares a plain shape with the first part of the combined one that is of its family.
func (d *differ) likelyCause(r, w *shape) *finding {
	for _, part := range r.parts {
		if part.family() == w.family() {
			return d.compare(part, w)
		}
	}
	for _, part := range w.parts {
		if part.family() == r.family() {
			return d.compare(r, part)
		}
	}
	return nil
}

func (d *differ) partByPart(r, w *shape) *finding {
	const both = "is %s in " + reader + " and %s in " + writer
	widened := r.form == anyOf || len(w.parts) == 1 && (r.form == oneOf || len(r.parts) == 1) || len(r.parts) == 1 && w.form == allOf
	if r.form != w.form && !widened {
		return reason("COMBINED_TYPE_CHANGED", "", both, r, w)
	}
	var found []*finding
	switch {
	case r.form == allOf && len(r.parts) > len(w.parts):
		found = append(found, reason("PRODUCT_TYPE_EXTENDED", "", "has more conditions: it "+both, r, w))
	case w.isSum() && len(r.parts) < len(w.parts):
		found = append(found, reason("SUM_TYPE_NARROWED", "", "has fewer alternatives: it "+both, r, w))
	}
	m := d.match(r.parts, w.parts)
	if len(m.unmatched) > max(0, len(w.parts)-len(r.parts)) {
		found = append(found, reason("COMBINED_TYPE_SUBSCHEMAS_CHANGED", "", "has subschemas that do not match: it "+both, r, w))
		found = append(found, m.causes(w)...)
	}
	return all(found...)
}

// A matching gives as many parts of the writer as possible a compatible part of the reader of
// their own. It is found by augmenting paths.
type matching struct {
	d         *differ
	r, w      []*shape
	partner   []int // for each of r, an index into w or -1
	unmatched []int // indexes into w
}

func (d *differ) match(r, w []*shape) *matching {
	m := &matching{d: d, r: r, w: w, partner: slices.Repeat([]int{-1}, len(r))}
	for i := range w {
		if !m.augment(i, map[int]bool{}) {
			m.unmatched = append(m.unmatched, i)
		}
	}
	return m
}

// augment finds w[i] a partner. It starts at the same position, where that usually is.
func (m *matching) augment(i int, tried map[int]bool) bool {
	for offset := range m.r {
		j := (i + offset) % len(m.r)
		if m.d.exhausted() {
			return true
		}
		if tried[j] || m.d.compare(m.r[j], m.w[i]) != nil {
			continue
		}
		if tried[j] = true; m.partner[j] < 0 || m.augment(m.partner[j], tried) {
			m.partner[j] = i
			return true
		}
	}
	return false
}

// causes pairs the parts that are left over by family, and returns how they differ.
func (m *matching) causes(w *shape) (found []*finding) {
	for _, i := range m.unmatched {
		for j, part := range m.r {
			if m.partner[j] < 0 && part.family() == m.w[i].family() {
				m.partner[j] = i
				pointer := ""
				if !w.implied {
					pointer = pointerTo(string(w.form), strconv.Itoa(i))
				}
				found = append(found, within(pointer, "", m.d.compare(part, m.w[i])))
				break
			}
		}
	}
	return found
}
