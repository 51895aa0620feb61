// The app of client.test.js. Each test has its own user. /sales is the module of the guide "Work offline".

import { HttpError, database, follow, list, live, map, publish, sql, turn } from '@numax/sdk';
import guide from './guide.js';
import { userOf } from './session.js';

export default {
  async fetch(request) {
    const url = new URL(request.url);
    if (url.pathname === '/sales') return guide.fetch(request);
    const user = userOf(request);
    if (!user || user !== url.searchParams.get('numax-user')) throw new HttpError(401, 'sign in');
    const body = request.method === 'GET' ? undefined : await request.json();

    switch (`${request.method} ${url.pathname}`) {
      case 'GET /notes':
        follow(sql.live`SELECT id, text FROM notes WHERE owner = ${user} ORDER BY rank, id`, { key: 'id' });
        follow(sql.live`SELECT count(*) AS count FROM notes WHERE owner = ${user}`);
        follow(map(`tags:${user}`));
        follow(list(`steps:${user}`));
        live.listen(`news.${user}`);
        break;
      case 'GET /texts':
        follow(sql.live`SELECT text FROM notes WHERE owner = ${user}`, { key: 'text' });
        break;
      case 'PUT /notes':
        if (!body.text) throw new HttpError(422, 'a note needs a text');
        database.execute('INSERT OR REPLACE INTO notes VALUES (?, ?, ?, 0)', user, body.id, body.text);
        break;
      case 'PUT /tags':
        map(`tags:${user}`).set(body.field, body.value);
        publish(`news.${user}`, body.field);
        break;
      case 'POST /steps':
        return Response.json(list(`steps:${user}`).insert('last', body.text));
      case 'POST /log':
        if (turn.once(request.headers.get('idempotency-key'))) database.execute('INSERT INTO log (owner, text) VALUES (?, ?)', user, body.text);
        break;
      case 'POST /sql':
        return Response.json(body.map((statement) => database.execute(...statement).rows).at(-1));
      default:
        throw new HttpError(404, 'not found');
    }
    return new Response();
  },
};
