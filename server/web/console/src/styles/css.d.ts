// esbuild collects the imported style sheets in app.css.
declare module '*.css';
