// Put into pages by `numax dev`: says what goes on, and loads the page again when there is something new.
{
  const { version } = document.currentScript.dataset;
  const news = document.createElement('pre');
  news.style = `position:fixed;inset:auto 0 0;margin:0;max-height:60vh;overflow:auto;padding:.8em 1em;z-index:2147483647;
    background:#181818;color:#eee;font:13px/1.5 ui-monospace,monospace;white-space:pre-wrap`;
  const hear = ({ data }) => {
    const now = JSON.parse(data);
    if (String(now.version) !== version) location.reload();
    news.textContent = now.news;
    if (now.news) document.documentElement.append(news);
    else news.remove();
  };
  // A browser opens six connections to an address, so pages that nobody sees leave theirs to the others.
  let events;
  const follow = () => {
    events?.close();
    if (!document.hidden) (events = new EventSource('/__numax/dev')).onmessage = hear;
  };
  document.addEventListener('visibilitychange', follow);
  follow();
}
