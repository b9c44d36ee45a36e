// An OIDC server on the port given. The subject of a token is the client id. The audience is "moldau" for
// the client secret $SECRET, and another service for any other, so that it is the broker that rejects it.
const { OAuth2Server } = require('oauth2-mock-server');

async function main(port) {
  const server = new OAuth2Server();
  await server.issuer.keys.generate('RS256');
  server.issuer.url = `http://127.0.0.1:${port}`;
  server.service.on('beforeTokenSigning', (token, req) => {
    const [id, secret] = Buffer.from(req.headers.authorization.split(' ')[1], 'base64').toString().split(':');
    Object.assign(token.payload, { sub: id, aud: secret === process.env.SECRET ? 'moldau' : 'another-service' });
  });
  await server.start(port, '127.0.0.1');
}

main(Number(process.argv[2]));
