"""Finds the emoji for one of Slack's names. Many names are Unicode's own, and the table has common ones that are not."""

from __future__ import annotations

import functools
import re
import unicodedata

TABLE = """
+1 👍 thumbsup 👍 -1 👎 thumbsdown 👎 ok_hand 👌 clap 👏 wave 👋 pray 🙏 raised_hands 🙌 muscle 💪 v ✌️ punch 👊 facepunch 👊
fist ✊ hand ✋ open_hands 👐 point_up ☝️ point_up_2 👆 point_down 👇 point_left 👈 point_right 👉 crossed_fingers 🤞
the_horns 🤘 raising_hand 🙋 bow 🙇 ok_woman 🙆 no_good 🙅 facepalm 🤦 man-facepalming 🤦‍♂️ woman-facepalming 🤦‍♀️
man-shrugging 🤷‍♂️ woman-shrugging 🤷‍♀️ runner 🏃 man_dancing 🕺
smile 😄 smiley 😃 simple_smile 🙂 grinning 😀 grin 😁 joy 😂 laughing 😆 satisfied 😆 sweat_smile 😅 wink 😉 blush 😊
relaxed ☺️ innocent 😇 yum 😋 sunglasses 😎 heart_eyes 😍 kissing_heart 😘 smirk 😏 relieved 😌 stuck_out_tongue 😛
stuck_out_tongue_winking_eye 😜 stuck_out_tongue_closed_eyes 😝 upside_down_face 🙃 star-struck 🤩 partying_face 🥳
zany_face 🤪 exploding_head 🤯 pleading_face 🥺 smiling_face_with_3_hearts 🥰 hugging_face 🤗 shushing_face 🤫
face_with_raised_eyebrow 🤨 face_with_hand_over_mouth 🤭 zipper_mouth_face 🤐 money_mouth_face 🤑 expressionless 😑
no_mouth 😶 unamused 😒 sweat 😓 pensive 😔 confused 😕 confounded 😖 disappointed 😞 worried 😟 angry 😠 rage 😡 cry 😢
persevere 😣 triumph 😤 disappointed_relieved 😥 frowning 😦 anguished 😧 fearful 😨 weary 😩 sleepy 😪 grimacing 😬
sob 😭 open_mouth 😮 hushed 😯 cold_sweat 😰 scream 😱 astonished 😲 flushed 😳 sleeping 😴 mask 😷 smiling_imp 😈
see_no_evil 🙈 hear_no_evil 🙉 speak_no_evil 🙊 poop 💩 hankey 💩 shit 💩 alien 👽 joy_cat 😹 smile_cat 😸 smiley_cat 😺
heart_eyes_cat 😻 scream_cat 🙀 cat 🐱 dog 🐶 mouse 🐭 rabbit 🐰 cow 🐮 pig 🐷 tiger 🐯 horse 🐴 whale 🐳 bear 🐻 bee 🐝
heart ❤️ hearts ♥️ heartpulse 💗 heartbeat 💓 100 💯 boom 💥 zzz 💤 dash 💨 sweat_drops 💦 dizzy 💫 star ⭐ star2 🌟 zap ⚡
sunny ☀️ snowflake ❄️ umbrella ☔ ocean 🌊 earth_americas 🌎 earth_africa 🌍 earth_asia 🌏
tada 🎉 gift 🎁 birthday 🎂 cake 🍰 pizza 🍕 coffee ☕ tea 🍵 beer 🍺 beers 🍻 champagne 🍾 apple 🍎 medal 🏅 dart 🎯
soccer ⚽ football 🏈 basketball 🏀 art 🎨 notes 🎶 bulb 💡 computer 💻 iphone 📱 phone ☎️ email ✉️ date 📅 calendar 📆
book 📖 pencil 📝 pencil2 ✏️ link 🔗 mag 🔍 mega 📣 loudspeaker 📢 unlock 🔓 moneybag 💰 gem 💎 car 🚗 bike 🚲
rotating_light 🚨 construction 🚧 checkered_flag 🏁 warning ⚠️ no_entry_sign 🚫 white_check_mark ✅ heavy_check_mark ✔️
ballot_box_with_check ☑️ x ❌ o ⭕ question ❓ exclamation ❗ bangbang ‼️ interrobang ⁉️ grey_question ❔ ok 🆗 cool 🆒
new 🆕 sos 🆘 up 🆙 top 🔝 soon 🔜 tm ™️ recycle ♻️ red_circle 🔴 white_circle ⚪ black_circle ⚫ arrow_up ⬆️ arrow_down ⬇️
arrow_left ⬅️ arrow_right ➡️ arrow_forward ▶️ zero 0️⃣ one 1️⃣ two 2️⃣ three 3️⃣ four 4️⃣ five 5️⃣ six 6️⃣ seven 7️⃣
eight 8️⃣ nine 9️⃣ keycap_ten 🔟 us 🇺🇸 gb 🇬🇧 uk 🇬🇧 cn 🇨🇳 de 🇩🇪 es 🇪🇸 fr 🇫🇷 it 🇮🇹 jp 🇯🇵 kr 🇰🇷
""".split()
COMMON = dict(zip(TABLE[::2], TABLE[1::2], strict=True))
FIRST_TONE, FIRST_FLAG_LETTER = 0x1F3FB, 0x1F1E6


def by_name(name: str) -> str:
    if name in COMMON:
        return COMMON[name]
    if re.fullmatch(r"flag-[a-z]{2}", name):
        return "".join(chr(FIRST_FLAG_LETTER + ord(letter) - ord("a")) for letter in name[-2:])
    try:
        found = unicodedata.lookup(name.replace("_", " "))
    except (KeyError, UnicodeError):
        return ""
    return found if len(found) == 1 and (0x2300 <= ord(found) < 0x27C0 or 0x1F300 <= ord(found) < 0x1FB00) else ""


@functools.lru_cache(maxsize=4096)
def emoji_of(name: str) -> str:
    """A name without an emoji, such as a workspace's own, stays as `:name:`."""
    base, _, tone = name.partition("::skin-tone-")
    found = by_name(base)
    if found and tone in ("2", "3", "4", "5", "6"):
        return found[0] + chr(FIRST_TONE + int(tone) - 2) + found[1:].lstrip("\ufe0f")
    return found or f":{name}:"
