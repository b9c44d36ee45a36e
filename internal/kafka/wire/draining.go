package wire

import "github.com/twmb/franz-go/pkg/kmsg"

// AskDraining makes a DescribeCluster request ask which brokers are being drained.
func AskDraining(request *kmsg.Tags) { request.Set(drainingTag, newExtension()) }

// DrainingAsked reports whether a request asks which brokers are being drained.
func DrainingAsked(request *kmsg.Tags) bool {
	_, asked := openExtension(request, drainingTag)
	return asked
}

// MarkDraining marks a broker of a DescribeCluster response as one that gets no new replicas.
func MarkDraining(broker *kmsg.Tags) { broker.Set(drainingTag, newExtension()) }

// IsDraining reports whether a broker has the mark of MarkDraining.
func IsDraining(broker *kmsg.Tags) bool {
	_, marked := openExtension(broker, drainingTag)
	return marked
}
