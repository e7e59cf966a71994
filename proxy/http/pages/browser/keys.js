
// The keys, timelines, sets or counters with a prefix, page by page

// As it was typed; percent-encoded if it is no text.
function readable(key) {
  try {
    return escaped(decodeURIComponent(key));
  } catch {
    return key;
  }
}

let listings = 0;
async function listKeys(ns, prefix, kind = 'key', cursor = '') {
  const isKeys = kind === 'key';
  const query = new URLSearchParams({prefix, cursor, limit: '50', level: 'quorum',
    ...(isKeys && {order: 'key'})});
  const number = ++listings;
  const answer = await askText(`/v1/${isKeys ? 'kv' : `${kind}s`}/${ns}?${query}`, {},
    patienceFor({ns: namespaces.find(one => one.name === ns) ?? {timeout_ms: 0}}));
  // A slow answer must not replace that of a later request.
  if (number !== listings) return;
  const page = answer.ok ? JSON.parse(answer.text) : {}, keys = page[`${kind}s`] || [];
  $('keys').replaceChildren(...keys.map(one => !isKeys ? row(readable(one.name), '–', '–') :
    row(readable(one.key), size(one.size),
      one.expires ? new Date(one.expires).toLocaleString() : 'never')));
  $('listed').hidden = keys.length === 0;
  $('keys-said').replaceChildren(...(answer.ok ?
    [make('p', {}, `${plural(keys.length, kind)} on this page.`)] : explain(problemOf(answer))));
  $('next-keys').hidden = !page.cursor;
  $('next-keys').onclick = () => listKeys(ns, prefix, kind, page.cursor);
}

$('browse').addEventListener('submit', event => {
  event.preventDefault();
  listKeys($('keys-ns').value, $('prefix').value, $('keys-kind').value);
});
