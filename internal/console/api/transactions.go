package api

import (
	"context"
	"maps"
	"net/http"
	"sync"

	"github.com/moldau/moldau/internal/client/admin"
)

func (a *API) transactionRoutes() {
	route(a, operation{method: http.MethodGet, path: "/transactions", id: "listTransactions", tag: "Transactions", summary: "List transactional ids and open transactions"}, listTransactions)
}

type transactionList struct {
	Transactions []admin.Txn       `json:"transactions" doc:"The transactional ids that the caller may describe, sorted."`
	Open         []openTransaction `json:"open" doc:"By partition, in the topics that the caller may read."`
	Partial
}

type openTransaction struct {
	admin.OpenTxn
	TransactionalID *string `json:"transactional_id" doc:"Null if it is hanging, or that is unknown."`
	Hanging         *bool   `json:"hanging" doc:"No coordinator is going to end it. Null if the coordinators cannot be asked about all transactional ids."`
}

func listTransactions(ctx context.Context, c *call, _ *struct{}) (*transactionList, error) {
	topics, err := fetchAllTopics(ctx, c)
	if err != nil {
		return nil, err
	}
	list := &transactionList{Open: []openTransaction{}}
	var describeErr error
	var asking sync.WaitGroup
	asking.Go(func() { list.Transactions, describeErr = admin.DescribeTxns(ctx, c.client) })
	leaders := admin.PartitionLeaders(topics)
	maps.DeleteFunc(leaders, func(_ admin.TopicPartition, leader int32) bool { return leader < 0 || c.isDown(leader) })
	open, openErr := admin.FindOpenTxns(ctx, c.client, leaders)
	owned, ownerErr := admin.FindOwners(ctx, c.client, open)
	if ownerErr == nil {
		open = owned
	}
	for _, t := range open {
		o := openTransaction{OpenTxn: t}
		if ownerErr == nil {
			o.Hanging = new(t.Owner == nil)
		}
		if t.Owner != nil {
			o.TransactionalID = &t.Owner.TxnID
		}
		list.Open = append(list.Open, o)
	}
	asking.Wait()
	list.Partial = c.partial(describeErr, openErr, ownerErr)
	return list, c.checkListed(len(list.Transactions)+len(list.Open), describeErr)
}
