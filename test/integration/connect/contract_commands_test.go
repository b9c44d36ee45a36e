package connect_test

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli"
)

// commands are arguments of moldau connect, with a regular expression for what they print. One that
// starts with "~" is repeated until it does, and one that starts with "!" must fail.
var commands = [][2]string{
	{`plugins`, `source +org.apache.kafka.connect.file.FileStreamSourceConnector`},
	{`plugins --all`, `transformation +org.apache.kafka.connect.transforms.RegexRouter`},
	{`plugins FileStreamSource`, `topic +string +\(required\)`},
	{`create name=in connector.class=FileStreamSource file=$DIR/in topic=cli`, `in +created`},
	{`! create name=in connector.class=FileStreamSource file=$DIR/in topic=cli`, `"in" already exists; give --replace`},
	{`! create name=no connector.class=FileStreamSource tasks.max=many topic=cli`, `tasks.max`},
	{`create name=in connector.class=FileStreamSource file=$DIR/in topic=cli batch.size=5 --replace`, `in +replaced`},
	{`create name=out connector.class=FileStreamSink file=$DIR/cli topics=cli --state stopped --replace`, `out +created`},
	{`~ offsets in`, `\{"filename":"\$DIR/in"\} +\{.*"position":14`},
	{`~ ls`, `in +source +FileStreamSource +RUNNING +1/1 running.*\nout +sink +FileStreamSink +STOPPED +0/0 running`},
	{`offsets out --set cli:0=1`, `cli:0 +1\n`},
	{`resume out`, `out +resuming`},
	{`~ offsets out`, `cli:0 +3\n`},
	{`! offsets out --reset`, `must be stopped .* run moldau connect stop out`},
	{`pause out`, `out +pausing`},
	{`~ status out`, `out +0 +PAUSED`},
	{`stop in`, `in +stopping`},
	{`~ status in -o json`, `(?s)"STOPPED".*"tasks": \[\]`},
	{`offsets in --set {"filename":"$DIR/in"}={"position":4}`, `\{"position":4\}\n`},
	{`offsets in --reset -o json`, `"offsets": \[\]`},
	{`create name=bad connector.class=FileStreamSink file=$DIR/never topics=cli value.converter=JsonConverter errors.restart.enable=false`, `bad +created`},
	{`~ status`, `(?s)bad +0 +FAILED.*\nbad task 0 has failed: `},
	{`restart bad --failed`, `bad +restarting`},
	{`! restart bad --task 7`, `there is no task 7 of connector "bad"`},
	{`rm in out bad`, `in +deleted\nout +deleted\nbad +deleted`},
	{`rm in --if-exists`, `in +does not exist`},
	{`! status nothing`, `connector "nothing" does not exist`},
}

// runCommands shows that the command line works with this worker.
func (w target) runCommands(t *testing.T) {
	for _, c := range commands {
		line, repeated := strings.CutPrefix(c[0], "~")
		line, fails := strings.CutPrefix(line, "!")
		args := strings.Fields("connect " + line)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$DIR", w.dir)
		}
		check := func() error {
			var out bytes.Buffer
			p := cli.Program{Stdout: &out, Stderr: &out, Dial: sockets.Dial, Environ: []string{"MOLDAU_CONNECT_URL=" + w.url}}
			status := p.Main(t.Context(), args)
			text := strings.ReplaceAll(out.String(), w.dir, "$DIR")
			if (status != 0) != fails || !regexp.MustCompile(c[1]).MatchString(text) || strings.Contains(text, `\tat `) {
				return fmt.Errorf("%s: exit status %d, want output that matches %s:\n%s", c[0], status, c[1], text)
			}
			return nil
		}
		if repeated {
			await(t, c[0], func() (bool, any) {
				err := check()
				return err == nil, err
			})
		} else if err := check(); err != nil {
			t.Error(err)
		}
	}
}
