//! Masking. Secrets belong to the process, so each test has values that no other test writes.

use tribunal_reports::secrets::{MaskedStream, add, mask, mask_document};

#[test]
fn a_secret_is_masked_however_it_is_quoted_or_split() {
    add("otter-7 \"ü\"&\\x");
    for form in [
        "otter-7 \"ü\"&\\x",
        r#"otter-7 \"\u00fc\"&\\x"#,
        r#"otter-7 \"ü\"\u0026\\x"#,
        "otter-7%20%22%C3%BC%22%26%5Cx",
        r"otter-7 &quot;ü&quot;&amp;\x",
    ] {
        let text = format!("a{form}b otter");
        assert_eq!(mask_document(&text), "a[hidden]b otter");
        for (first, second) in (0..text.len()).map(|at| text.as_bytes().split_at(at)) {
            let mut stream = MaskedStream::default();
            assert_eq!([stream.push(first), stream.push(second), stream.finish()].concat(), b"a[hidden]b otter");
        }
    }
    assert_eq!(mask("key \"otter-7\"…"), "key \"[hidden]\"…");
}

#[test]
fn an_ordinary_word_is_masked_only_in_the_text_of_programs() {
    ["yak", "", " "].into_iter().for_each(add);
    assert_eq!(mask("password=yak in a kayak"), "password=[hidden] in a kayak");
    assert_eq!(mask_document(r#"{"yak":1}"#), r#"{"yak":1}"#);
}
