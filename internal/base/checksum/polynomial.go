package checksum

import "hash/crc32"

// A checksum is a polynomial over GF(2) modulo that of Castagnoli, with the coefficient of x^0 in its highest bit. For runs
// of bytes a and b, crc(ab) = crc(a) * x^(8*len(b)) + crc(b).

const one uint32 = 1 << 31

// stepsMax bounds what is summed up, as a power of two of steps: that is more than a frame can have.
const stepsMax = 21

// powers has x^(8*step), and behind each power its square.
var powers = func() (p [stepsMax]uint32) {
	x := one >> 8
	for n := 1; n < step; n *= 2 {
		x = times(x, x)
	}
	for i := range p {
		p[i] = x
		x = times(x, x)
	}
	return p
}()

func times(a, b uint32) uint32 {
	var product uint32
	for ; a != 0; a <<= 1 {
		if a&one != 0 {
			product ^= b
		}
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}

// extended returns what the checksum of a run of bytes adds to that of a longer one, which has so many steps behind it.
func extended(sum uint32, steps int) uint32 {
	for i := 0; steps > 0; i, steps = i+1, steps>>1 {
		if steps&1 != 0 {
			sum = times(powers[i], sum)
		}
	}
	return sum
}
