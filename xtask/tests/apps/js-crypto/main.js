// Token libraries, and the cases of cases.js and bytes.js. The tokens were signed on Node.js.

import { Hono } from 'hono';
import { jwk } from 'hono/jwk';
import { sign, verify, verifyWithJwks } from 'hono/jwt';
import * as jose from 'jose';
import { byteTests } from './bytes.js';
import cases from './cases.js';
import { fixtures } from './fixtures.js';

const jwksUrl = (c) => `${c.env.UPSTREAM_TLS}/file/js-crypto/jwks.json`;

function token(c) {
  const [header, payload, signature] = fixtures.tokens[c.req.param('alg')].split('.');
  return [header, c.req.query('forged') ? jose.base64url.encode('{"sub":"admin"}') : payload, signature].join('.');
}

const app = new Hono();
app.onError((error, c) => c.text(`${error.name}: ${error.message}`, 401));
app.get('/jose/jwks/:alg', async (c) => c.text((await jose.jwtVerify(token(c), jose.createRemoteJWKSet(new URL(jwksUrl(c)), { timeoutDuration: 60000 }))).payload.sub));
app.get('/jose/sign/:alg', async (c) => {
  const { alg } = c.req.param();
  const pair = await jose.generateKeyPair(alg, { extractable: true });
  const signed = await new jose.SignJWT({ sub: 'tea' }).setProtectedHeader({ alg }).sign(await jose.importPKCS8(await jose.exportPKCS8(pair.privateKey), alg));
  return c.text((await jose.jwtVerify(signed, await jose.importSPKI(await jose.exportSPKI(pair.publicKey), alg))).payload.sub);
});
app.get('/jose/encrypt/:alg/:enc', async (c) => {
  const { alg, enc } = c.req.param();
  const secret = new Uint8Array(32).fill(7);
  const { publicKey, privateKey } = /^(ECDH|RSA)/.test(alg) ? await jose.generateKeyPair(alg) : { publicKey: secret, privateKey: secret };
  const encrypted = await new jose.EncryptJWT({ sub: 'tea' }).setProtectedHeader({ alg, enc }).encrypt(publicKey);
  return c.text((await jose.jwtDecrypt(encrypted, privateKey, { keyManagementAlgorithms: [alg] })).payload.sub);
});
app.get('/hono/jwks/:alg', async (c) => c.text((await verifyWithJwks(token(c), { jwks_uri: jwksUrl(c), allowedAlgorithms: [c.req.param('alg')] })).sub));
app.get('/hono/middleware', jwk({ jwks_uri: jwksUrl, alg: ['ES256'] }), (c) => c.text(c.get('jwtPayload').sub));
app.get('/hono/secret', async (c) => c.text((await verify(await sign({ sub: 'tea' }, 'only a test'), 'only a test', 'HS256')).sub));
app.get('/bytes/:test', async (c) => c.text(await byteTests[c.req.param('test')](c.req.query())));
app.get('/case/*', (c) => cases.fetch(c.req.raw));

export default app;
