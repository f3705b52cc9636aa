//! The currencies of ISO 4217, and their decimal places.

use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The codes of ISO 4217 that have minor units, by their decimal places. It includes recently withdrawn ones.
const LISTED: [(u8, &str); 4] = [
    (0, "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF"),
    (
        2,
        "AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BMD BND BOB BOV BRL BSD BTN BWP BYN BZD CAD \
         CDF CHE CHF CHW CNY COP COU CRC CUC CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP \
         GMD GTQ GYD HKD HNL HRK HTG HUF IDR ILS INR IRR JMD KES KGS KHR KPW KYD KZT LAK LBP LKR LRD LSL MAD \
         MDL MGA MKD MMK MNT MOP MRU MUR MVR MWK MXN MXV MYR MZN NAD NGN NIO NOK NPR NZD PAB PEN PGK PHP PKR \
         PLN QAR RON RSD RUB SAR SBD SCR SDG SEK SGD SHP SLE SLL SOS SRD SSP STN SVC SYP SZL THB TJS TMT TOP \
         TRY TTD TWD TZS UAH USD USN UYU UZS VED VES WST XCD XCG YER ZAR ZMW ZWG ZWL",
    ),
    (3, "BHD IQD JOD KWD LYD OMR TND"),
    (4, "CLF UYW"),
];

/// Each code with its decimal places.
pub(crate) fn listed() -> impl Iterator<Item = (&'static str, u8)> {
    LISTED.iter().flat_map(|(decimals, codes)| codes.split(' ').map(|code| (code, *decimals)))
}

/// The decimal places of a code, if it is listed.
pub(crate) fn decimals(code: &str) -> Option<u8> {
    static BY_CODE: LazyLock<BTreeMap<&str, u8>> = LazyLock::new(|| listed().collect());
    BY_CODE.get(code).copied()
}
