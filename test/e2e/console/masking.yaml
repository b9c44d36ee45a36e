version: 1
rules:
  - topics: [people-*, no-such-topic]
    fields: [email, card.number]
    headers: [token]
    clusters: [prod]
