package disk

// StoreBytes estimates the disk space of each store, over all of its partitions. It leaves out the
// writes that are still only in memory.
func (d *DB) StoreBytes() (map[string]int64, error) { return d.current().storeBytes() }

func (e *engine) storeBytes() (map[string]int64, error) {
	sizes := map[string]int64{}
	err := e.use(func() error {
		for p, b := range e.backends {
			bytes, err := e.db.EstimateDiskUsage(b.prefix, b.end)
			if err != nil {
				return err
			}
			sizes[p.Store] += int64(bytes)
		}
		return nil
	})
	return sizes, err
}
