// This is CommonJS because only require() looks in NODE_PATH, which names the cached linters.
const js = require('@eslint/js');
const html = require('eslint-plugin-html');
const globals = require('globals');

module.exports = [
    js.configs.recommended,
    { rules: { 'eqeqeq': 'error', 'no-var': 'error' } },
    // The client library may use only what both Node.js and browsers have.
    { languageOptions: { globals: globals['shared-node-browser'] } },
    { files: ['**/*.mjs'], languageOptions: { globals: globals.nodeBuiltin } },
    { files: ['**/*.html'], plugins: { html }, languageOptions: { globals: globals.browser } },
    {
        // These files are joined into one script. TypeScript sees them all, and checks their names.
        files: ['proxy/http/pages/browser/*.js'],
        languageOptions: { sourceType: 'script' },
        rules: { 'no-undef': 'off', 'no-unused-vars': ['error', { vars: 'local' }] },
    },
];
