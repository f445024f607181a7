/** The node's settings. The build turns this name into config.js, which lib/http/client/page.c writes. */
declare module 'wkim-config' {
  const settings: { origins: string[]; visitor_suffix: string; push: number };
  export default settings;
}
