package main

import (
	"context"
	"crypto/tls"
	"strings"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/sasl"
)

func withSarama(c testCase, secure *tls.Config) (string, error) {
	cl, err := sarama.NewClient([]string{c.address}, saramaConfig(c, secure))
	if err != nil {
		return "", err
	}
	defer cl.Close()
	producer, err := sarama.NewSyncProducerFromClient(cl)
	if err != nil {
		return "", err
	}
	defer producer.Close()
	if err := c.repeat(func() error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: c.topic, Value: sarama.StringEncoder(c.topic)})
		return err
	}); err != nil {
		return "", err
	}
	consumer, err := sarama.NewConsumerFromClient(cl)
	if err != nil {
		return "", err
	}
	partition, err := consumer.ConsumePartition(c.topic, 0, sarama.OffsetOldest)
	if err != nil {
		return "", err
	}
	defer partition.Close()
	return string((<-partition.Messages()).Value), nil
}

func saramaConfig(c testCase, secure *tls.Config) *sarama.Config {
	config := sarama.NewConfig()
	config.Version, config.Producer.Return.Successes = sarama.V2_8_0_0, true
	config.Net.TLS.Enable, config.Net.TLS.Config = secure != nil, secure
	var raw bool
	c.mechanism, raw = strings.CutSuffix(c.mechanism, "/v0")
	s := &config.Net.SASL
	s.Enable, s.Mechanism, s.User, s.Password, s.TokenProvider = c.mechanism != "-", sarama.SASLMechanism(c.mechanism), c.user, c.secret, c
	s.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{mechanism: c.sasl()} }
	if raw {
		s.Version, config.ApiVersionsRequest = sarama.SASLHandshakeV0, false
	}
	return config
}

// Token implements sarama.AccessTokenProvider.
func (c testCase) Token() (*sarama.AccessToken, error) {
	token, err := c.token()
	return &sarama.AccessToken{Token: token}, err
}

// scramClient gives sarama, which has no SCRAM of its own, that of franz-go.
type scramClient struct {
	mechanism sasl.Mechanism
	session   sasl.Session
	done      bool
}

func (*scramClient) Begin(_, _, _ string) error { return nil }
func (s *scramClient) Done() bool               { return s.done }

func (s *scramClient) Step(challenge string) (_ string, err error) {
	var token []byte
	if s.session == nil {
		s.session, token, err = s.mechanism.Authenticate(context.Background(), "")
	} else {
		s.done, token, err = s.session.Challenge([]byte(challenge))
	}
	return string(token), err
}
