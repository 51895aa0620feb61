// Lists and publishes articles, and shows an article's comments as they arrive.

/** @param {string} id */
const byId = (id) => /** @type {HTMLInputElement} */ (document.getElementById(id));
const articlePath = () => `/articles/${location.hash.slice(1)}`;

/** @type {EventSource | undefined} */
let feed;

/** @param {string} path @param {object} [body] @returns {Promise<any>} */
async function api(path, body) {
  const headers = new Headers(sessionStorage.token ? { authorization: `Token ${sessionStorage.token}` } : {});
  const response = await fetch(`/api${path}`, body ? { method: 'POST', headers, body: JSON.stringify(body) } : { headers });
  const result = await response.json();
  if (response.status === 401 && result.errors.token && sessionStorage.token) {
    // The token has ended, and would make every request fail.
    sessionStorage.clear();
    void show();
  }
  if (!response.ok) throw new Error(Object.entries(result.errors).map((entry) => entry.join(' ')).join(', '));
  byId('error').textContent = '';
  return result;
}

/** @param {string | Node} content @param {string} detail */
function item(content, detail) {
  const row = document.createElement('li');
  row.append(content, Object.assign(document.createElement('small'), { textContent: detail }));
  return row;
}

async function showList() {
  const search = byId('search').value;
  /** @type {{ articles: { slug: string, title: string, description: string, author: { username: string } }[] }} */
  const { articles } = await api(`/articles?${new URLSearchParams({ search })}`);
  if (search !== byId('search').value) return;
  byId('articles').replaceChildren(...articles.map(({ slug, title, description, author }) =>
    item(Object.assign(document.createElement('a'), { href: `#${slug}`, textContent: title }), `${author.username}: ${description}`)));
}

async function showArticle() {
  const { article } = await api(articlePath());
  byId('title').textContent = article.title;
  byId('body').textContent = article.body;
  feed?.close();
  feed = new EventSource(`/api${articlePath()}/comments/live`);
  feed.onmessage = ({ data }) => {
    /** @type {{ result?: { body: string, username: string }[] }} */
    const { result } = JSON.parse(data);
    if (result) byId('comments').replaceChildren(...result.map(({ body, username }) => item(body, username)));
  };
  // EventSource reconnects by itself, except after an error response.
  feed.onerror = () => feed?.readyState === EventSource.CLOSED && setTimeout(show, 1000);
}

function show() {
  feed?.close();
  const isHome = !location.hash;
  byId('user').textContent = sessionStorage.username ?? '';
  [byId('home').hidden, byId('article').hidden] = [!isHome, isHome];
  return isHome ? showList() : showArticle();
}

/** @param {string} id @param {(fields: Record<string, FormDataEntryValue>) => Promise<unknown>} send */
function onSubmit(id, send) {
  byId(id).addEventListener('submit', async (event) => {
    event.preventDefault();
    const form = /** @type {HTMLFormElement} */ (event.target);
    await send(Object.fromEntries(new FormData(form)));
    form.reset();
  });
}

onSubmit('account', async (fields) => {
  const { user } = await api(fields.username ? '/users' : '/users/login', { user: fields });
  Object.assign(sessionStorage, { token: user.token, username: user.username });
  await show();
});
onSubmit('publish', async (article) => (location.hash = (await api('/articles', { article })).article.slug));
onSubmit('comment', (comment) => api(`${articlePath()}/comments`, { comment }));
byId('search').addEventListener('input', showList);
addEventListener('hashchange', show);
addEventListener('unhandledrejection', ({ reason }) => (byId('error').textContent = reason.message));
void show();
