
// The keys with a prefix, page by page

// As it was typed; percent-encoded if it is no text.
function readable(key) {
  try {
    return escaped(decodeURIComponent(key));
  } catch {
    return key;
  }
}

async function listKeys(ns, prefix, cursor = '') {
  const query = new URLSearchParams({prefix, cursor, order: 'key', limit: '50', level: 'quorum'});
  const answer = await ask(`/v1/kv/${ns}?${query}`), page = await answer.json();
  const keys = page.keys || [];
  $('keys').replaceChildren(...keys.map(one => row(readable(one.key), size(one.size),
    one.expires ? new Date(one.expires).toLocaleString() : 'never')));
  $('listed').hidden = keys.length === 0;
  $('keys-said').textContent = answer.ok ? `${plural(keys.length, 'key')} on this page.` :
    `${page.title}. ${page.detail}`;
  $('next-keys').hidden = !page.cursor;
  $('next-keys').onclick = () => listKeys(ns, prefix, page.cursor);
}

$('browse').addEventListener('submit', event => {
  event.preventDefault();
  listKeys($('keys-ns').value, $('prefix').value);
});
