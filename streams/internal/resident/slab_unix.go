//go:build unix

package resident

import "syscall"

func newSlab(size int) slab {
	memory, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return slab{memory: make([]byte, size)}
	}
	useHugePages(memory)
	return slab{memory: memory, mapped: true}
}

func (s slab) release() {
	if s.mapped {
		_ = syscall.Munmap(s.memory) // At worst the memory stays mapped.
	}
}
