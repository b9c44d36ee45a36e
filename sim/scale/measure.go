package scale

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Bytes is an amount of memory or data.
type Bytes int64

func (b Bytes) String() string {
	if b < 10e6 {
		return fmt.Sprintf("%.0f KB", float64(b)/1e3)
	}
	return fmt.Sprintf("%.0f MB", float64(b)/1e6)
}

// Cost is what the whole process has spent, so tests that measure must not run in parallel.
type Cost struct {
	CPU       time.Duration
	Allocated Bytes
}

func (c Cost) String() string {
	ms := c.CPU.Seconds() * 1000
	if ms < 10 {
		return fmt.Sprintf("%.2f ms, %v", ms, c.Allocated)
	}
	return fmt.Sprintf("%.0f ms, %v", ms, c.Allocated)
}

// Per returns the cost of one of n operations.
func (c Cost) Per(n int) Cost {
	return Cost{CPU: c.CPU / time.Duration(n), Allocated: c.Allocated / Bytes(n)}
}

// Measure returns the cost of work. It collects garbage first, so that work pays only for the
// collections that it causes alone.
func Measure(work func()) Cost {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	began := processCPU()
	work()
	spent := processCPU() - began
	runtime.ReadMemStats(&after)
	return Cost{CPU: spent, Allocated: Bytes(after.TotalAlloc - before.TotalAlloc)}
}

// Heap returns the size of everything that is reachable.
func Heap() Bytes {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return Bytes(stats.HeapAlloc)
}

// Report is a table whose rows and columns are in the order of their first use. The zero Report is empty.
type Report struct {
	rows, columns []string
	cells         map[[2]string]string
}

// Add sets a cell. The column is usually a Size.
func (r *Report) Add(row string, column, value any) {
	heading := fmt.Sprint(column)
	if !slices.Contains(r.rows, row) {
		r.rows = append(r.rows, row)
	}
	if !slices.Contains(r.columns, heading) {
		r.columns = append(r.columns, heading)
	}
	if r.cells == nil {
		r.cells = map[[2]string]string{}
	}
	r.cells[[2]string{row, heading}] = fmt.Sprint(value)
}

// Measure sets a cell to the cost of work.
func (r *Report) Measure(row string, column any, work func()) { r.Add(row, column, Measure(work)) }

func (r *Report) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	fmt.Fprintf(table, "\nCPU time, allocated\t%s\n", strings.Join(r.columns, "\t"))
	for _, row := range r.rows {
		fmt.Fprint(table, row)
		for _, column := range r.columns {
			fmt.Fprint(table, "\t", r.cells[[2]string{row, column}])
		}
		fmt.Fprintln(table)
	}
	table.Flush()
	return text.String()
}
