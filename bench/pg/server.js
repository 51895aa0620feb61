// The reference of `cargo xtask bench standby`: each request increments one of the rows of the table `counters`.
//
// `node server.js PORT ROWS` uses the database that DATABASE_URL names.

import { createServer } from 'node:http';
import { createRequire } from 'node:module';

/** @type {{ Pool: new (options: object) => { query(query: object): Promise<{ rows: { count: string }[] }> } }} */
const pg = createRequire(import.meta.url)('pg');

const [port, rows] = process.argv.slice(2).map(Number);
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 32 });
const text = 'UPDATE counters SET count = count + 1 WHERE id = $1 RETURNING count';
let requests = 0;

createServer(async (_request, response) => {
  const result = await pool.query({ name: 'increment', text, values: [requests++ % rows] });
  response.end(result.rows[0].count);
}).listen(port, '127.0.0.1');
