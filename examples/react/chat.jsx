import { StrictMode, useEffect, useMemo, useState, useSyncExternalStore } from 'react';
import { createRoot } from 'react-dom/client';
import { install } from 'wkim-client';
import { cache } from 'wkim-client/cache';
import { indexedDb } from 'wkim-client/indexeddb';
import * as sdk from 'wukongimjssdk';

/** @import { Chat, Observable, TimelineMessage } from 'wkim-client' */

const CLIENT_API = 'http://127.0.0.1:5400';
const CACHE = cache(indexedDb());
const REASONS = { 2: 'wrong token', 22: 'too many tabs or devices' };

/** @type {<T>(observable: Observable<T>) => T} */
const useSnapshot = ({ subscribe, getSnapshot }) => useSyncExternalStore(subscribe, getSnapshot);
const person = (uid) => new sdk.Channel(uid, sdk.ChannelTypePerson);

/** @param {{ chat: Chat, channel: sdk.Channel }} props */
function Name({ chat, channel }) {
  return useSnapshot(chat.observe.profile(channel)).name || channel.channelID;
}

/** @param {{ chat: Chat, channel: sdk.Channel }} props */
function Members({ chat, channel }) {
  const { value: info } = useSnapshot(chat.observe.group(channel));
  const { value: members = [] } = useSnapshot(chat.observe.members(channel));
  return info && <p>{info.member_count} members: {members.map(({ uid, profile }) => profile?.name || uid).join(', ')}</p>;
}

/** @param {{ chat: Chat, message: TimelineMessage }} props */
function Retry({ chat, message }) {
  return <><button onClick={() => chat.resend(message)}>Send again</button><button onClick={() => chat.discard(message)}>Discard</button></>;
}

/** The failed messages of the other chats, some of which may no longer be listed. @param {{ chat: Chat, open: sdk.Channel }} props */
function Failed({ chat, open }) {
  const failed = useSnapshot(chat.observe.unsent()).filter(({ status, channel }) => status === sdk.MessageStatus.Fail && !channel.isEqual(open));
  return failed.map((message) => (
    <p key={message.key} role="alert">
      Not sent to <Name chat={chat} channel={message.channel} />: {message.content.conversationDigest} <Retry chat={chat} message={message} />
    </p>
  ));
}

/** @param {{ chat: Chat, message: TimelineMessage }} props */
function Message({ chat, message }) {
  const { key, fromUID, status, streamText, content, remoteExtra } = message;
  const download = async () => location.assign(await chat.fileUrl(message.channel, content.url, content.name));
  return (
    <li data-key={key}>
      <b><Name chat={chat} channel={person(fromUID)} />:</b> {remoteExtra.revoke ? <i>recalled</i> : streamText || content.conversationDigest}
      {content instanceof sdk.MediaMessageContent && content.url && <button onClick={download}>Download</button>}
      {message.uploadProgress !== undefined && <progress value={message.uploadProgress} aria-label="Uploading" />}
      {status === sdk.MessageStatus.Wait && ' …'}
      {status === sdk.MessageStatus.Fail && <Retry chat={chat} message={message} />}
    </li>
  );
}

/** @param {{ chat: Chat, channel: sdk.Channel }} props */
function Thread({ chat, channel }) {
  const timeline = useMemo(() => chat.timeline(channel, { pageBytes: 65536 }), [chat, channel]);
  const { messages, hasOlder, hasNewer, cached, error } = useSnapshot(timeline);
  const typing = useSnapshot(chat.observe.typing(channel));
  function send(content) {
    chat.im.chatManager.send(content, channel);
    timeline.jump('newest');
  }
  function attach({ target }) {
    for (const file of target.files) send(file.type.startsWith('image/') ? new sdk.MessageImage(file) : new chat.MessageFile(file));
    target.value = '';
  }
  return (
    <>
      {channel.channelType === sdk.ChannelTypeGroup && <Members chat={chat} channel={channel} />}
      {hasOlder && !cached && <button onClick={timeline.older}>Older</button>}
      <ul ref={timeline.markSeen}>{messages.map((m) => <Message key={m.key} chat={chat} message={m} />)}</ul>
      {hasNewer && <button onClick={timeline.newer}>Newer</button>}
      {error && !cached && <p role="alert">{error.message}</p>}
      <p role="status">{typing.length > 0 && `${typing.join(', ')} is typing`}</p>
      <form action={(form) => send(new sdk.MessageText(form.get('text')))}>
        <input name="text" aria-label="Message" required onInput={() => chat.typing(channel)} /> <button>Send</button>
      </form>
      <input type="file" aria-label="Send a file" onChange={attach} />
    </>
  );
}

/** @param {{ chat: Chat, uid: string, peer: string, onSignOut: () => void }} props */
function Chats({ chat, uid, peer, onSignOut }) {
  const [open, setOpen] = useState(() => person(peer));
  const { state, reason } = useSnapshot(chat.observe.connection());
  const conversations = useSnapshot(chat.observe.conversations());
  return (
    <>
      <button onClick={() => chat.signOut().finally(onSignOut)}>Sign out</button>
      <nav>
        {conversations.map(({ key, channel, unread }) => (
          <button key={key} onClick={() => setOpen(channel)}><Name chat={chat} channel={channel} />{unread > 0 && ` (${unread})`}</button>
        ))}
      </nav>
      <h2>{uid} to <Name chat={chat} channel={open} />: {state}{reason > 0 && ` (${REASONS[reason] ?? `reason ${reason}`})`}</h2>
      <Failed chat={chat} open={open} />
      <Thread chat={chat} channel={open} />
    </>
  );
}

/** @param {{ uid: string, token: string, peer: string, onSignOut: () => void }} props */
function Session({ token, ...props }) {
  const [chat, setChat] = useState(null);
  useEffect(() => {
    const installed = install(sdk, { url: CLIENT_API, uid: props.uid, token, cache: CACHE, previewBytes: 1024 });
    setChat(installed);
    return () => installed.close();
  }, [props.uid, token]);
  return chat && <Chats key={props.peer} chat={chat} {...props} />;
}

function App() {
  const [account, setAccount] = useState(() => JSON.parse(sessionStorage.getItem('account')));
  useEffect(() => sessionStorage.setItem('account', JSON.stringify(account)), [account]);
  return (
    <>
      <form action={(form) => setAccount(Object.fromEntries(form))}>
        {['uid', 'token', 'peer'].map((name) => <input key={name} name={name} placeholder={name} aria-label={name} required />)}
        <button>Sign in</button>
      </form>
      {account && <Session key={account.uid} {...account} onSignOut={() => setAccount(null)} />}
    </>
  );
}

createRoot(document.getElementById('root')).render(<StrictMode><App /></StrictMode>);
