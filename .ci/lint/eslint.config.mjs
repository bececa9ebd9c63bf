// run.py copies this file to the folder of the installed packages. The patterns start at the root of the repository.
import js from '@eslint/js'
import globals from 'globals'

// The scripts that the server sends to browsers.
const SERVED = ['crates/*/*/src/**', 'crates/*/*/assets/**']

export default [
  js.configs.recommended,
  { files: SERVED, languageOptions: { globals: globals.browser } },
  // Clients, tests and tools run in Node.js.
  { ignores: SERVED, languageOptions: { globals: globals.node } },
  // Browser tests also contain functions that run in the page.
  { files: ['tests/interfaces/console/**', '**/browser/**'], languageOptions: { globals: globals.browser } },
]
