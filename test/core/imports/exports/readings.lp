reading,device=shed,site=home Temperature=21.5,temperature=-127,tempF=75,energy_wh=5000,trend_text="-falling" 1792888200250000017
reading,device=shed,site=home temperature=12.125,level=1.5e-7,level~raw=3,level_text="1",code_text="007",on_text="true" 1792888200250000018
reading,device=shed,site=home time_text="noon",device_text="=1+1, -2",empty_text="",note_text=" \"a\";
@b ",quote_text="'tis",Küche\ (°F)=70 1792891800250000019
reading,device=Tank.2,site=home trend=-999,temperature=4 1792891800000000000
