'use strict';
const LEVELS = ['eventual', 'session', 'bounded', 'quorum', 'strong', 'all'];
/** @type {(id: string) => HTMLElement & {value?: string, disabled?: boolean}} */
const $ = id => document.getElementById(id);

// Whatever goes wrong here is shown, not only logged.
function complain(text) {
  $('fault').textContent = text;
  $('fault').hidden = !text;
}
addEventListener('error', event => complain(`This page failed: ${event.message}`));
addEventListener('unhandledrejection', event => complain(`This page failed: ${event.reason}`));

// All text comes in as text: names and values are what users made of them.
function make(tag, attributes, ...children) {
  const of = ['svg', 'path', 'line'].includes(tag) ? 'http://www.w3.org/2000/svg'
    : 'http://www.w3.org/1999/xhtml';
  const node = /** @type {HTMLElement | SVGElement} */ (document.createElementNS(of, tag));
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}
const row = (head, ...cells) => make('tr', {}, make('th', {scope: 'row'}, head),
  ...cells.map(cell => cell instanceof Node ? cell : make('td', {}, cell)));
const wide = text => make('td', {class: 'wide'}, text);

// A line as long as this part of the whole.
function measure(name, part) {
  const line = make('span', {class: name});
  line.style.width = `${(100 * part).toFixed(1)}%`;
  return line;
}

// A web server may offer the proxy below a path. Two slashes would begin the name of another host.
const BASE = location.pathname.replace(/\/+/g, '/').replace(/\/$/, '');

async function ask(path, options = {}) {
  const token = sessionStorage.getItem('token');
  const headers = {...options.headers, ...(token && {Authorization: `Bearer ${token}`})};
  const isHere = path.startsWith('/');
  const answer = await fetch(isHere ? BASE + path : path,
    {cache: 'no-store', ...options, headers});
  // A proxy in another region may not know a token that is good here.
  if (isHere) noticeRefusal(answer.status, token);
  return answer;
}

// Never fails: the status is 0 if no whole answer came in time.
const PATIENCE_MS = 8000;
async function askText(path, options = {}, ms = PATIENCE_MS) {
  try {
    const answer = await ask(path, {...options, signal: AbortSignal.timeout(ms)});
    const {ok, status, headers} = answer;
    return {ok, status, headers, text: await answer.text()};
  } catch {
    return {ok: false, status: 0, headers: new Headers(), text: ''};
  }
}

// Returns the problem document of an answer, or makes one up if the proxy has sent none.
function problemOf({status, text}) {
  try {
    const problem = JSON.parse(text);
    if (problem.title) return problem;
  } catch {
    // A server in front of the proxy answers in its own way.
  }
  return {title: status ? `The answer had the status ${status}` : 'The proxy did not answer'};
}

// Says what went wrong and what to do. The texts may end with a path or a command, and not with a
// full stop, so each gets its own paragraph.
function explain(problem, lead = '') {
  const link = problem.type?.startsWith('/problems/') ?
    [make('a', {href: BASE + problem.type, target: '_blank'}, 'More about this problem')] : [];
  return [make('strong', {class: 'bad'}, `${lead}${problem.title}.`), problem.detail, problem.do,
    ...link].filter(Boolean).map(part => make('p', {}, part));
}

// Control and direction characters would hide or reorder text, so they are shown as escapes. Emoji
// and scripts such as Persian need their joiners, and the flags of some countries need their tags.
const NEEDED = new RegExp(String.raw`((?<=[^\p{ASCII}\p{C}\p{sc=Latin}])\p{Join_Control}` +
  String.raw`(?=[^\p{ASCII}\p{C}])|\u{1f3f4}[\u{e0061}-\u{e007a}]{4,6}\u{e007f})`, 'u');
const escapeSign = sign => sign === '\\' ? '\\\\' : `\\u{${sign.codePointAt(0).toString(16)}}`;
// In a name, so are spaces at its ends. A backslash is doubled only where an escape could be meant.
const HIDDEN = /[\p{C}\p{Zl}\p{Zp}]|^ | $|\\(?=\\*(?:u\{|[\p{C}\p{Zl}\p{Zp}]| $))/gu;
const escaped = (text, hidden = HIDDEN) => text.split(NEEDED)
  .map((part, i) => i % 2 ? part : part.replace(hidden, escapeSign)).join('');

const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join('');
const plural = (count, word) =>
  `${Number(count).toLocaleString('en')} ${word}${Number(count) === 1 ? '' : 's'}`;
function size(bytes) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let at = 0;
  for (; bytes >= 1000 && at < units.length - 1; at++) bytes /= 1000;
  return `${bytes.toFixed(units[at] === 'TB' ? 1 : 0)} ${units[at]}`;
}
function duration(seconds) {
  for (const [word, length] of Object.entries({day: 86400, hour: 3600, minute: 60}))
    if (seconds >= 2 * length) return plural(Math.floor(seconds / length), word);
  return `${seconds} s`;
}
const rate = number => number > 0 && number < 10 ? number.toFixed(1) :
  Math.round(number).toLocaleString('en');
const milliseconds = ms => `${ms.toFixed(ms < 0.1 ? 2 : ms < 10 ? 1 : 0)} ms`;
