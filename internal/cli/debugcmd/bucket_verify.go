package debugcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// verification is the result of verify, as -o json prints it.
type verification struct {
	Partitions int `json:"partitions"`
	// Segments and SizeBytes count those that are intact.
	Segments   int64             `json:"segments"`
	SizeBytes  int64             `json:"size_bytes"`
	Unreadable []unreadableRange `json:"unreadable"`
}

type unreadableRange struct {
	Topic      string     `json:"topic"`
	Partition  int32      `json:"partition"`
	BaseOffset ids.Offset `json:"base_offset"`
	LastOffset ids.Offset `json:"last_offset"`
	Error      string     `json:"error"`
}

func (c *bucketCommands) verify() *cobra.Command {
	var output command.OutputFlag
	cmd := &cobra.Command{
		Use:   "verify [TOPIC[:PARTITION]]",
		Short: "Download a bucket's segments and check their checksums",
		Long: `Check that the segments of each partition cover its offsets, and that every byte of them is intact. This
downloads all of them. It prints the offsets of each missing, archived or damaged object, and the exit status
is then 1.`,
		Example: "  moldau debug bucket verify orders --config server.properties",
		Args:    command.Args(0, 1, "at most one topic"),
	}
	output.Add(cmd, "text", "json")
	return c.runs(cmd, func(r *bucketReader, args []string) error {
		v := &verification{Unreadable: []unreadableRange{}}
		bar := c.env.NewProgressBar()
		err := r.eachLog(args, func(l *remoteLog) error { return r.verifyLog(l, v, bar) })
		bar.Close()
		if err != nil && v.Partitions == 0 {
			return err
		}
		if len(v.Unreadable) > 0 {
			err = errors.Join(err, errors.New("some records cannot be read; restore their objects, from earlier versions if the bucket keeps them. "+
				"If a cluster is running, verify again first: it may have just replaced or deleted them"))
		}
		if output.JSON() {
			return errors.Join(display.PrintJSON(c.env.Stdout, v), err)
		}
		for _, u := range v.Unreadable {
			fmt.Fprintf(c.env.Stdout, "%s:%d offsets %d to %d: %s\n", u.Topic, u.Partition, u.BaseOffset, u.LastOffset, u.Error)
		}
		_, printErr := fmt.Fprintf(c.env.Stdout, "partitions: %d, intact segments: %d (%s), unreadable ranges: %d\n",
			v.Partitions, v.Segments, display.BytesText(&v.SizeBytes), len(v.Unreadable))
		return errors.Join(printErr, err)
	})
}

// verifyLog adds a partition to v. It fails if it cannot tell whether an object is intact.
func (r *bucketReader) verifyLog(l *remoteLog, v *verification, bar *display.ProgressBar) error {
	v.Partitions++
	for next := l.start; next < l.end; {
		for s, err := range r.Segments(r.ctx, l.manifest, next) {
			end := s.End
			if err == nil {
				bar.Set(int64(next-l.start), int64(l.end-l.start), l.String())
				err = r.Verify(r.ctx, l.commit.Partition, s)
			} else {
				end = endOfPage(l.manifest, next) // the outer loop resumes behind it
			}
			switch {
			case err == nil:
				v.Segments++
				v.SizeBytes += s.Bytes
			case bucket.IsLost(err) || errors.Is(err, objstore.ErrArchived):
				v.addUnreadable(l, next, end, err)
			default:
				return err
			}
			next = end
		}
	}
	return nil
}

func (v *verification) addUnreadable(l *remoteLog, base, end ids.Offset, cause error) {
	v.Unreadable = append(v.Unreadable, unreadableRange{
		Topic:      l.commit.Topic,
		Partition:  l.commit.Partition.Number,
		BaseOffset: base,
		LastOffset: end - 1,
		Error:      cause.Error(),
	})
}

// endOfPage returns the end of the page that holds an offset.
func endOfPage(m *bucket.Manifest, o ids.Offset) ids.Offset {
	for _, page := range m.Pages {
		if page.End > o {
			return page.End
		}
	}
	return m.End
}
