package verify

// A Result is the verdict on a table.
type Result string

// The results. A table that differs can also have rows or columns that were not compared.
const (
	Equal      Result = "equal"
	Different  Result = "different"
	Incomplete Result = "incomplete"
)

// A Finding is what is wrong with a row of the copy.
type Finding string

// The findings.
const (
	Changed Finding = "changed"
	Missing Finding = "missing"
	Extra   Finding = "extra"
	// Undecided is a row that was still on its way to the copy in every attempt to compare it.
	Undecided Finding = "undecided"
)

// A TableReport is the outcome for one table of the source.
type TableReport struct {
	Table  string `json:"table"`
	Copy   string `json:"copy,omitempty"`
	Result Result `json:"result"`
	// SourceRows and CopyRows are counted at slightly different times.
	SourceRows int64    `json:"source_rows"`
	CopyRows   int64    `json:"copy_rows"`
	KeyColumns []string `json:"key_columns,omitempty"`
	Rows       []Row    `json:"rows,omitempty"`
	// Unlisted says that rows differ, or may differ, which Rows does not have: there are too many, or
	// they have no key.
	Unlisted bool `json:"unlisted,omitempty"`
	// NotCompared says what was not compared, and why.
	NotCompared []string `json:"not_compared,omitempty"`
	// Excluded has the columns that a connector's config leaves out of the copy.
	Excluded []string `json:"excluded_columns,omitempty"`
}

// A Row is a row that is not known to be equal.
type Row struct {
	Finding Finding  `json:"finding"`
	Key     []string `json:"key"`               // in the source's text form
	Columns []string `json:"columns,omitempty"` // those that are changed
}

func (r *TableReport) add(row Row) {
	r.Rows = append(r.Rows, row)
	if row.Finding == Undecided {
		r.demote()
	} else {
		r.Result = Different
	}
}

func (r *TableReport) skip(reason string) {
	r.NotCompared = append(r.NotCompared, reason)
	r.demote()
}

// demote withdraws the claim that the table is equal.
func (r *TableReport) demote() {
	if r.Result == Equal {
		r.Result = Incomplete
	}
}
