
// What each node has of the key

function describeReplicas({summary, replicas}) {
  const heard = replicas.filter(one => !['silent', 'refused'].includes(one.state));
  const isWhole = heard.length === replicas.length;
  const state = one => one.state === 'newest' && !isWhole ? 'newest of those seen' : one.state;
  const line = one => row(one.node, state(one), wide(one.etag || '–'), one.changed || '–',
    one.state === 'silent' ? 'no answer' : milliseconds(one.ms));
  const head = ['Node', 'State', 'ETag', 'Changed', 'Answered in'].map(name =>
    make('th', {scope: 'col', ...(name === 'ETag' && {class: 'wide'})}, name));
  // The proxy's summary compares only the replicas that have answered.
  const doubt = `${heard.length} of ${plural(replicas.length, 'replica')} answered. ` +
    'A newer value may be on one that did not.';
  return [make('p', {}, make('strong', {}, isWhole ? summary : doubt)),
    make('div', {class: 'scroll', tabindex: '0', role: 'region',
      'aria-label': 'What each node has'},
    make('table', {}, make('thead', {}, make('tr', {}, ...head)),
      make('tbody', {}, ...replicas.map(line))))];
}

$('ask-replicas').addEventListener('click', () => useForm(async place => {
  $('replicas').replaceChildren(make('p', {}, `Asking the nodes about ${nameOf(place)} …`));
  const answer = await askText(pathOf(place, 'replicas'), {}, patienceFor(place));
  $('replicas').replaceChildren(caption(place),
    ...(answer.ok ? describeReplicas(JSON.parse(answer.text)) : explain(problemOf(answer))));
  $('replicas').scrollIntoView({block: 'nearest'});
}));
