import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

const unused = ["error", { argsIgnorePattern: "^_", varsIgnorePattern: "^_" }];
const files = ["**/*.{ts,tsx,mts,cts}"];

export default [
    js.configs.recommended,
    {
        files: ["**/*.{js,jsx,mjs,cjs}"],
        languageOptions: {
            // Browser tests hold code for Node.js and for the page in one file.
            globals: { ...globals.browser, ...globals.node },
            parserOptions: { ecmaFeatures: { jsx: true } },
        },
        rules: { "no-unused-vars": unused },
    },
    // ESLint does not see that a tag uses its component.
    { files: ["**/*.jsx"], rules: { "no-unused-vars": ["error", { varsIgnorePattern: "^[A-Z][a-z]" }] } },
    ...typescript.configs.recommended.map((config) => ({ ...config, files })),
    { files, rules: { "@typescript-eslint/no-unused-vars": unused } },
];
