package conform

// TransactionRecords is the number of records in each of the Transactions.
const TransactionRecords = 30

// LastPrefix starts the values of the last of the Transactions.
const LastPrefix = "last"

// A Transaction holds the records Text(Prefix, TransactionRecords).
type Transaction struct {
	Prefix string
	Commit bool
}

// Transactions are what the verb transact writes, in order. A reader that has the last one has
// passed the aborted one in every partition.
var Transactions = []Transaction{{"first", true}, {"aborted", false}, {LastPrefix, true}}

// Records returns the records of the transaction.
func (t Transaction) Records() []Record { return Text(t.Prefix, TransactionRecords) }
