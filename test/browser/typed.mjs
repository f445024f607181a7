// What a person types is what the chat and the list show; part of shaping.mjs. SEED chooses other random texts.
import assert from 'node:assert/strict';
import { eventually, say } from './chatdemo.mjs';
import { row } from './visit.mjs';
import { Dice } from './walk_model.mjs';

const SEED = process.env.SEED ?? 1;
const [PARSED, SENT] = [4000, 12];
const ADDRESS = 'https://example.org/p1';
const MARKERS = ['-', '+', '*', '1.', '3.', '17.', '1499.', '007.', '2)', '#', '##'];
const FORMATS = ['*em*', '**bold**', '_em_', '~~gone~~', '`code`', `[label](${ADDRESS})`];
const PIECES = [...FORMATS, 'Mai', 'x', '42', 'größer', '你好', 'مرحبا', '٣', ' ', ' ', ' ', '    ', '\t', '\n', '\n\n', '*', '**', '_', '__', '~~', '`', '```', '~~~',
  '\n```js\n', '\n```\n', '\n> ', `\n${'>'.repeat(120)}`, '[', ']', ' (', ')', '<', '>', '\\', '!', '|', '.', '-', '#', '=', ':', '"', '\n---\n', '\n===\n',
  '\n|a|b|\n|-|-|\n', '&amp;', '&#65;', '<b>', '<!-- c -->', '\n[note]: https://example.org/n\n', `](${ADDRESS})`, `](${ADDRESS} "title 7")`,
  '](javascript:go)', ' https://example.org/%41%C3%A4 ', ' https://xn--bcher-kva.example ', '<https://example.org/%42>', '<me@example.org>'];

/** `items` are the beginnings of its lines that look like those of a list. */
function randomText(dice, piecesMax) {
  const items = [];
  const piece = () => {
    if (dice.random() > 0.15) return dice.pick(PIECES);
    items.push(`${dice.pick(MARKERS)} item${items.length}`);
    return `\n${dice.pick(['', '', '  '])}${items.at(-1)} `;
  };
  return { text: `${Array.from({ length: 1 + dice.random() * piecesMax }, piece).join('')}`.trim(), items };
}

/** Only blanks, the marks of emphasis, code, links and quotes, and the address of a link with a label may differ. */
const essence = (text) => text.replaceAll(ADDRESS, '').replace(/[\s*_~`>[\]()<\\]/g, '');

function check({ text, items }, shown, where) {
  const why = `seed ${SEED}: ${where} shows ${JSON.stringify(text)} as ${JSON.stringify(shown)}`;
  assert.equal(essence(shown), essence(text), why);
  assert.deepEqual(items.filter((item) => !shown.includes(item)), [], why);
}

// It runs in the chat's frame, with the file that the chat has loaded.
async function render(texts) {
  const { formatted, unformatted } = await import(performance.getEntriesByType('resource').find(({ name }) => name.includes('/markdown-')).name);
  return texts.map((text) => {
    const fragment = formatted(text, 'person', (words) => [words]);
    return { chat: fragment?.textContent ?? text, list: unformatted(text, 'person'), tags: [...fragment?.querySelectorAll('*') ?? []].map(({ localName }) => localName) };
  });
}

export const typed = (host, open) => ({
  async 'every letter, digit and list marker that a person types is shown, in the chat and in the list'() {
    const dice = new Dice(SEED);
    const reported = ['3. Mai oder\n17. Mai', '1499. Mehr nicht', '- 3 Grad', '**Also**\n3. Mai oder\n17. Mai', '# 1 ist `da`'];
    const sent = [...reported.map((text) => ({ text, items: text.match(/^(\d+\.|-|#) \w+/gm) })),
      ...Array.from({ length: SENT }, () => randomText(dice, 8)).filter(({ text }) => text && text.length < 300)];
    await open('<wkim-chat token-url="/token/tia" selected="user:seller"></wkim-chat>', async (page, chat) => {
      await say(chat, FORMATS.join(' '));
      await chat.waitForSelector('.message.mine[data-state="sent"] .markdown');
      for (const [i, one] of sent.entries()) {
        await say(chat, one.text);
        await eventually(() => chat.locator('.message.mine[data-state="sent"]').count(), i + 2);
        check(one, await chat.locator('.message .text').last().innerText(), 'the chat');
        check(one, await chat.textContent(`${row('seller')} .digest`), 'the list');
      }
      const texts = Array.from({ length: PARSED }, () => randomText(dice, 14));
      const shown = await chat.evaluate(render, texts.map(({ text }) => text));
      for (const [i, one] of texts.entries()) for (const where of ['chat', 'list']) check(one, shown[i][where], `the ${where}`);
      assert.deepEqual([...new Set(shown.flatMap(({ tags }) => tags))].sort(), ['a', 'blockquote', 'br', 'code', 'em', 'p', 'pre', 's', 'strong']);
      assert.ok(shown.filter(({ tags }) => tags.length).length > PARSED / 3, 'many of the texts have formatting');
      const marked = await chat.evaluate(render, ['- **a**\n2. `b`', '> a', '```js\ngo()\n```', '1. [a](https://example.org/ä%20b)', '*a* https://example.org/%41']);
      assert.deepEqual(marked.map(({ tags, list }) => `${tags} ${list}`),
        ['p,strong,br,code - a 2. b', 'blockquote,p a', 'pre,code js\ngo()', 'p,a 1. a', 'p,em,a a https://example.org/%41']);
    });
  },

  async 'a stream, a card and the system account keep full Markdown, and a preview has none of its signs'() {
    const content = '# Trains\n\n1499. Take the **8:15**\n\n| From | To |\n|---|---|\n| Bern | Chur |';
    const ways = {
      async stream(group) {
        await host.node.send('bot', group, 2, { type: 1, content: '' }, { client_msg_no: 'answer', is_stream: 1, wait: 1 });
        await host.node.post('/message/event', { from_uid: 'bot', channel_id: group, channel_type: 2, client_msg_no: 'answer', event_id: '1',
          event_type: 'stream.close', payload: { snapshot: { kind: 'text', text: content } } });
      },
      card: (group) => host.node.send('bot', group, 2, { type: 1, content, buttons: [{ label: 'Book', action: 'book' }] }, { wait: 1 }),
      system: (group) => host.write('____system', group, content, 2),
    };
    for (const [group, write] of Object.entries(ways)) {
      await host.node.group(group, ['bo', 'bot']);
      await write(group);
    }
    await open('<wkim-chat token-url="/token/bo"></wkim-chat>', async (page, chat) => {
      for (const group of Object.keys(ways)) {
        await eventually(async () => (await chat.textContent(`${row(group, 2)} .digest`)).replace('bot: ', ''), 'Trains 1499. Take the 8:15 From To Bern Chur');
        await chat.click(row(group, 2));
        await eventually(() => chat.locator('#thread-name, .markdown :is(h1, ol[start="1499"] strong, td)').allTextContents(), [group, 'Trains', '8:15', 'Bern', 'Chur']);
        const [room, needed] = await chat.$eval('.markdown ol', (list) => {
          const { font, paddingInlineStart } = getComputedStyle(list);
          return [parseFloat(paddingInlineStart), Object.assign(new OffscreenCanvas(1, 1).getContext('2d'), { font }).measureText('1499. ').width];
        });
        assert.ok(room >= needed, `the number needs ${needed} pixels, and has ${room}`);
      }
    });
  },
});
