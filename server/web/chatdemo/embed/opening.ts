// When the user has come to the page's address. An invitation stays in the address after it is answered, because the element never
// changes that. So a reload must be told from opening the link again.
const [load] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];

/** It is 0 after a reload. */
export let openedAt = load?.type === 'reload' ? 0 : Date.now();

// A link within the page raises this event, also if it leads to the very same address.
addEventListener('popstate', () => { openedAt = Date.now(); });

// Only this one tells of a router's pushState. A router may also keep the fragment while it changes the rest.
(window as { navigation?: EventTarget }).navigation?.addEventListener('currententrychange', (event) => {
  const { from } = event as Event & { from: { url: string | null } };
  if (!from.url?.endsWith(location.hash)) openedAt = Date.now();
});
