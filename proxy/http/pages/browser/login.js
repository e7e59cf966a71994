
// Signing in and out

const ID_DIGITS = 12;
let isLeaving = false;

// A new page is the surest way to leave nothing of what the earlier token could see.
function startAgain(kept = {}) {
  isLeaving = true;
  sessionStorage.clear();
  for (const [name, value] of Object.entries(kept)) sessionStorage.setItem(name, value);
  location.reload();
}

// Back can bring a page out of the browser's cache, with all that an earlier token could see.
const tokenAtLoad = sessionStorage.getItem('token');
addEventListener('pageshow', event => {
  if (!event.persisted || sessionStorage.getItem('token') === tokenAtLoad) return;
  isLeaving = true;
  document.body.hidden = true;
  location.reload();
});

// `token` is the one that the request had, if any.
function noticeRefusal(status, token) {
  if (!token && [401, 403].includes(status)) $('login').hidden = false;
  if (token && status === 401 && token === sessionStorage.getItem('token'))
    startAgain({refusal: 'The proxy refused that token. It is wrong, or has been revoked.'});
}

function showLogin() {
  const token = sessionStorage.getItem('token'), refusal = sessionStorage.getItem('refusal');
  sessionStorage.removeItem('refusal');
  $('token-refused').textContent = refusal ?? '';
  $('login').hidden = !refusal;
  if (refusal) $('token').focus();
  $('signed-in').hidden = !token;
  if (token) $('who').textContent = 'Signed in with a token';
}

// Several tokens can have one name, so the id is shown too, as quorate token list has it. Browsers
// compute it only on HTTPS or loopback.
async function showIdentity(name) {
  const token = sessionStorage.getItem('token');
  if (!token || !name) return;
  const sha256 = await crypto.subtle?.digest('SHA-256', new TextEncoder().encode(token));
  const id = sha256 && hex(new Uint8Array(sha256)).slice(0, ID_DIGITS);
  $('who').textContent = `Signed in as ${name}${id ? `, with the token ${id}` : ''}`;
}

$('login').addEventListener('submit', event => {
  event.preventDefault();
  // People paste the whole line of a file such as app.header.
  const token = $('token').value.trim().replace(/^(Authorization:\s*)?Bearer\s+/i, '');
  if (/^[\w.~+/=-]{32,256}$/.test(token)) startAgain({token});
  else $('token-refused').textContent =
    'That is not a token. A token has 32 to 256 letters, digits and signs of -._~+/=';
});
$('sign-out').addEventListener('click', () => startAgain());
