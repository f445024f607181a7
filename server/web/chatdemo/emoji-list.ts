// The `fetch` of the emoji picker's database, which build.mjs puts in place. The picker asks for its list's ETag at each use, and
// without one it downloads the list again and hashes it, which pages on plain http cannot do. The list's address has its hash
// already, so that serves as the ETag, and no request is needed after the first.
export async function fetch(url: string, init?: RequestInit): Promise<Response> {
  const headers = { ETag: url };
  if (init?.method === 'HEAD') return new Response(null, { headers });
  const response = await globalThis.fetch(url);
  return new Response(await response.blob(), { status: response.status, headers });
}
