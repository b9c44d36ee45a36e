package admin

import (
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
)

const (
	// openFilesMin is the lowest file limit that passes. The usual defaults, 1,024 and 4,096, do not.
	openFilesMin = 16_384
	// clockSkewMax is far above what NTP leaves, and below what distorts lag and retention visibly.
	clockSkewMax = 2 * time.Second
)

// reporting returns the visits with a host report, or else why there is none.
func reporting(visits []visit) (with []visit, whyNot string) {
	with = reached(visits)
	if len(with) == 0 {
		return nil, "no broker can be reached"
	}
	whyNot = "Apache Kafka and older releases of Moldau do not report it"
	if with[0].denied {
		whyNot = needsDescribe
	}
	return slices.DeleteFunc(with, func(v visit) bool { return v.report == nil }), whyNot
}

func checkFileLimits(visits []visit) Check {
	with, whyNot := reporting(visits)
	if len(with) == 0 {
		return skipped("file-limits", whyNot)
	}
	var warnings []Problem
	lowest := with[0].report.OpenFilesMax
	for _, v := range with {
		limit := v.report.OpenFilesMax
		if lowest = min(lowest, limit); limit < openFilesMin {
			warnings = append(warnings, Problem{
				fmt.Sprintf("broker %d can open only %d files, which its connections and log segments share", v.broker.NodeID, limit),
				"restart it after ulimit -n 100000; under systemd, set LimitNOFILE=100000 with systemctl edit moldau"})
		}
	}
	return newCheck("file-limits", fmt.Sprintf("%s, the lowest limit is %d", prose.Count(len(with), "broker"), lowest), nil, warnings)
}

// skew returns how far the broker's clock is at least ahead of this machine's, or behind it if
// negative. The time that the request took counts in the broker's favor.
func (v visit) skew() time.Duration {
	clock := time.UnixMilli(v.report.TimeMs)
	return max(0, clock.Sub(v.received)) + min(0, clock.Sub(v.sent))
}

func checkClocks(visits []visit) Check {
	with, whyNot := reporting(visits)
	if len(with) == 0 {
		return skipped("clocks", whyNot)
	}
	const sync = "run timedatectl set-ntp true on "
	var problems []Problem
	var largest time.Duration
	alike := true
	for _, v := range with {
		largest, alike = max(largest, v.skew().Abs()), alike && (v.skew()-with[0].skew()).Abs() <= clockSkewMax
		if v.skew().Abs() > clockSkewMax {
			problems = append(problems, Problem{fmt.Sprintf("the clock of broker %d is %s", v.broker.NodeID, skewText(v.skew())),
				sync + "its machine, or on this one if the wrong clock is here"})
		}
	}
	if alike && len(with) > 1 && len(problems) == len(with) {
		problems = []Problem{{"the clocks of all brokers agree, but are " + skewText(with[0].skew()), sync + "this machine, or on the brokers if its clock is right"}}
	}
	return newCheck("clocks", fmt.Sprintf("%s within %s of this machine", prose.Count(len(with), "broker"), prose.Duration(largest)), problems, nil)
}

func skewText(skew time.Duration) string {
	direction := "ahead of"
	if skew < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("%s %s this machine's, which distorts record timestamps, retention and lag in seconds", prose.Duration(skew.Abs().Round(time.Second)), direction)
}
