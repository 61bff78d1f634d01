// Evicts the files under a directory from the page cache, also those that a process has mapped.
//
// Usage: evict DIRECTORY PID...
//
// It needs Linux 5.10 and root. It fails if more than a tenth of the data is still cached afterward.
package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

func must[T any](result T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return result
}

// pageOut unmaps the pages that a process has mapped from the directory's files. The kernel would not evict them otherwise.
func pageOut(pid int, directory string) {
	process := must(unix.PidfdOpen(pid, 0))
	for line := range strings.Lines(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))))) {
		if !strings.Contains(line, directory) {
			continue
		}
		var start, end uintptr
		must(fmt.Sscanf(line, "%x-%x", &start, &end))
		// One call takes less than 2 GiB.
		for ; start < end; start += 1 << 30 {
			span := unix.RemoteIovec{Base: start, Len: int(min(end-start, 1<<30))}
			_, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&span)), 1, unix.MADV_PAGEOUT, 0, 0)
			if errno != 0 {
				must(0, fmt.Errorf("process_madvise: %w", errno))
			}
		}
	}
}

// evict returns the number of pages that the file has, and how many of them are still cached.
func evict(path string) (pages, cached int) {
	file, err := os.Open(path)
	if err != nil {
		// A member has deleted it meanwhile, or it is a socket.
		return 0, 0
	}
	defer file.Close()
	size := int(must(file.Stat()).Size())
	if size == 0 {
		return 0, 0
	}
	must(0, file.Sync())
	must(0, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
	mapping := must(unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED))
	defer unix.Munmap(mapping)
	resident := make([]byte, (size+os.Getpagesize()-1)/os.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapping[0])), uintptr(size), uintptr(unsafe.Pointer(&resident[0])))
	if errno != 0 {
		must(0, fmt.Errorf("mincore: %w", errno))
	}
	for _, flags := range resident {
		cached += int(flags & 1)
	}
	return len(resident), cached
}

func main() {
	directory := must(filepath.EvalSymlinks(os.Args[1]))
	for _, pid := range os.Args[2:] {
		pageOut(must(strconv.Atoi(pid)), directory)
	}
	var pages, cached int
	must(0, filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			filePages, fileCached := evict(path)
			pages, cached = pages+filePages, cached+fileCached
		}
		return nil
	}))
	if 10*cached > pages {
		must(0, fmt.Errorf("%d of %d pages under %s are still cached; is it on a disk?", cached, pages, directory))
	}
}
