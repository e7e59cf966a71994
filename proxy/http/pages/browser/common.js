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

function ask(path, options = {}) {
  const token = sessionStorage.getItem('token');
  const headers = {...options.headers, ...(token && {Authorization: `Bearer ${token}`})};
  return fetch(path, {cache: 'no-store', ...options, headers})
    .catch(() => Promise.reject('its proxy does not answer.'));
}

// Control and direction characters would hide or reorder text, so they are shown as escapes.
const escaped = (text, hidden = /[\p{C}\p{Zl}\p{Zp}\\]/gu) => text.replace(hidden, sign =>
  sign === '\\' ? '\\\\' : `\\u{${sign.codePointAt(0).toString(16)}}`);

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
