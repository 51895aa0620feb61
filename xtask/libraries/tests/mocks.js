// The servers that the apps call, all on this machine.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import * as net from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

/** Longer than the default timeout of the SDKs' own `fetch`. */
const SILENCE = 32_000;

export const COMPLETION = JSON.stringify({ choices: [{ message: { content: 'oolong' } }] });

/** The objects of the S3 mock, by their paths. */
export const objects = new Map();

/** The lines that the SMTP mock has received. */
export const mailLines = [];

/** Over HTTPS, boto3 sends an object in chunks with their lengths, and then a checksum. The objects here have no line breaks. */
const withoutChunks = (body) => Array.from(body.matchAll(/[1-9a-f][0-9a-f]*\r\n(.*)\r\n/gy), ([, chunk]) => chunk).join('');

function s3({ method, url, headers }, body, response) {
  if (method === 'PUT') objects.set(url, headers['content-encoding'] === 'aws-chunked' ? withoutChunks(body) : body);
  if (method === 'DELETE') objects.delete(url);
  const content = ['GET', 'HEAD'].includes(method) ? objects.get(url) : '';
  response.writeHead(200, { 'content-length': content.length }).end(content);
}

async function respond(request, response) {
  const body = await text(request);
  if (request.url.startsWith('/shelf/')) return s3(request, body, response);
  response.setHeader('content-type', 'application/json');
  if (request.url === '/v1/customers') return response.end(JSON.stringify({ object: 'customer', name: new URLSearchParams(body).get('name') }));
  if (request.url === '/slow-body') response.flushHeaders();
  await sleep(SILENCE);
  response.end(COMPLETION);
}

function relay(socket) {
  const replies = { ehlo: '250-relay\r\n250 AUTH PLAIN', auth: '235 ok', mail: '250 ok', rcpt: '250 ok', data: '354 go', '.': '250 ok', quit: '221 bye' };
  socket.write('220 relay\r\n');
  createInterface({ input: socket, crlfDelay: Infinity }).on('error', () => socket.destroy()).on('line', (line) => {
    mailLines.push(line);
    const reply = replies[line.split(' ')[0].toLowerCase()];
    if (reply) socket.write(`${reply}\r\n`);
  });
}

async function listen(server) {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

/** Starts the servers. Their certificate is written to `folder`. */
export async function startMocks(folder) {
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mock -addext subjectAltName=IP:127.0.0.1
    -addext basicConstraints=critical,CA:FALSE -config /dev/null -keyout mock.key -out mock.pem`;
  execFileSync('openssl', request.split(/\s+/), { cwd: folder, stdio: 'ignore' });
  const certificate = join(folder, 'mock.pem');
  const identity = { key: readFileSync(join(folder, 'mock.key')), cert: readFileSync(certificate) };
  return {
    certificate,
    plain: `http://${await listen(http.createServer(respond))}`,
    secure: `https://${await listen(https.createServer(identity, respond))}`,
    smtp: await listen(net.createServer(relay)),
  };
}
