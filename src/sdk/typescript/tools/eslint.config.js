/** The rules for every JavaScript file of the package, except those that are older than this check. */
import js from "@eslint/js";
import globals from "globals";

const OLDER = ["calls.cjs", "errors.cjs", "test/cases.test.js", "test/client.test.js"];

export default [
  { ignores: OLDER },
  js.configs.recommended,
  {
    languageOptions: { ecmaVersion: 2023, globals: globals.nodeBuiltin },
    linterOptions: { reportUnusedDisableDirectives: "error" },
    rules: {
      eqeqeq: "error",
      "no-shadow": "error",
      "no-throw-literal": "error",
      "no-var": "error",
      "prefer-const": ["error", { destructuring: "all" }],
    },
  },
  { files: ["**/*.cjs"], rules: { strict: ["error", "global"] } },
];
