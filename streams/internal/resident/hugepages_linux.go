package resident

import "syscall"

// useHugePages saves address translations, because the pages of a tree are read at random.
func useHugePages(memory []byte) {
	_ = syscall.Madvise(memory, syscall.MADV_HUGEPAGE) // The kernel may not have them.
}
